// The jobs of a peer of a blog whose lists show each author's present name, with default settings.

import { Actor, createNode, index, type MeshNode, type NodeOptions } from '../../node/index.ts'
import { each } from '../harness/drive.ts'
import type { Measured } from '../harness/statistics.ts'

export const LISTS = 1000
export const ROWS = 20
/** Each has written one article, which is in so many lists. */
export const LISTS_OF_AUTHOR = 10
const AUTHORS = (LISTS * ROWS) / LISTS_OF_AUTHOR
const PATIENT = { timeoutMs: 600_000 }

let node: MeshNode
let runs = 0

class Author extends Actor {
  static readonly options = { methods: { nick: { read: true } } }
  override state = { nick: '' }
  rename(nick: string): void {
    this.state.nick = nick
  }
  nick(): string {
    return this.state.nick
  }
}

class Article extends Actor {
  static readonly indexes = {
    byList: index(({ lists, author }: Article['state']) => lists.map((key) => ({ key, value: { author } }))),
  }
  override state = { lists: [] as number[], author: '' }
  publish(author: string, lists: number[]): void {
    this.state = { author, lists }
  }
}

class Views extends Actor {
  static readonly options = { methods: { list: { read: true } } }
  async list(list: number): Promise<string[]> {
    runs++
    const { rows } = await this.context.index(Article, 'byList').page({ prefix: [list], limit: ROWS })
    return Promise.all(rows.map(({ value }) => this.context.actor(Author, value.author).nick()))
  }
}

export async function start(options: NodeOptions): Promise<void> {
  node = await createNode({ keep: true, ...options, actors: { Author, Article, Views } })
}
export const invite = () => node.admin.members.invite({ uses: 3 })
export const hasThreeCopies = (): boolean => node.admin.status().registryReplicas >= 3
/** How often a list has run on this peer. */
export const runsSoFar = (): number => runs

export const publish = (): Promise<Measured> =>
  each(AUTHORS, 256, async (n) => {
    const lists = Array.from({ length: LISTS_OF_AUTHOR }, (_, at) => (n + 37 * at) % LISTS)
    await node.actor(Author, `${n}`).with(PATIENT).rename(`author ${n}`)
    await node.actor(Article, `${n}`).with(PATIENT).publish(`${n}`, lists)
  })

let shown = (_nicks: readonly string[]): void => {}

/** Resolves when all lists have come, with the time of each. */
export const open = (): Promise<Measured> =>
  each(LISTS, 64, async (list) => {
    const watch = node.actor(Views, 'all').with(PATIENT).watch.list(list)
    const { promise, resolve, reject } = Promise.withResolvers<void>()
    watch.subscribe(({ value, error }) => {
      if (value === undefined) return reject(error)
      resolve()
      shown(value)
    })
    await promise
  })

/** Renames authors, one after the other. Returns the times until all lists of each had the new name. */
export const rename = (count: number): Promise<Measured> =>
  each(count, 1, async () => {
    const nick = crypto.randomUUID()
    const { promise, resolve } = Promise.withResolvers<void>()
    let missing = LISTS_OF_AUTHOR
    shown = (nicks) => {
      if (nicks.includes(nick) && --missing === 0) resolve()
    }
    await node.actor(Author, `${Math.floor(Math.random() * AUTHORS)}`).rename(nick)
    await promise
  })
