// The jobs of a peer of an issue tracker, with default settings.

import { actorKey } from '../../mesh/ids.ts'
import { shardNumberOf } from '../../mesh/registry/shard-table.ts'
import { CLOSE } from '../../node/api/close.ts'
import { Actor, createNode, index, type MeshNode, type NodeOptions } from '../../node/index.ts'
import { drive, each, type Plan } from '../harness/drive.ts'

const PER_USER = 40
const PAGE = 20
/** Large batches make the load cheaper. */
const IN_FLIGHT = 512
const PATIENT = { timeoutMs: 600_000 }

class Plain extends Actor {
  static readonly options = { methods: { read: { read: true } } }
  override state = { title: '', text: '', project: '', assignee: '', tags: ['bug'], open: true, at: 0 }

  file(n: number, assignee: string): void {
    const title = `The export of report ${n} ends too early`
    const text = 'It worked last week. Now the file has only the first page, and no error is shown.'
    Object.assign(this.state, { title, text, project: `project-${n % 20}`, assignee, at: Date.now() })
  }
  assign(assignee: string): void {
    this.state.assignee = assignee
    this.state.at = Date.now()
  }
  read() {
    return this.state
  }
}

type State = Plain['state']
const mine = index((s: State) => s.open && { key: [s.assignee, s.at], value: { title: s.title } })
const recent = index((s: State) => ({ key: [s.project, s.at], value: { title: s.title } }))

class Twice extends Plain {
  static readonly indexes = { mine, recent }
}
class Few extends Plain {
  static readonly indexes = { mine }
}

export interface Tickets {
  readonly type: 'Plain' | 'Twice' | 'Few' | 'Many'
  readonly count: number
}

let node: MeshNode
const nameOf = (n: number): string => `ticket-${n}`
const anyOf = (count: number): number => Math.floor(Math.random() * count)
const userOf = (n: number, count: number): string => `user-${n % Math.ceil(count / PER_USER)}`
const newest = (user: string) => ({ prefix: [user], reverse: true, limit: PAGE })

/** `isIndexed`: the release in which `Many` has an index. */
export async function start({ isIndexed, ...options }: NodeOptions & { isIndexed: boolean }): Promise<void> {
  const Many = class extends (isIndexed ? Few : Plain) {}
  node = await createNode({ keep: true, ...options, actors: { Plain, Twice, Few, Many } })
}
export const invite = () => node.admin.members.invite({ uses: 3 })
export const close = () => node[CLOSE]()
export const residentMiB = (): number => process.memoryUsage.rss() / 2 ** 20
export const status = (type: Tickets['type']) => node.index(type, 'mine').with(PATIENT).status()
export const rows = (type: Tickets['type']) => node.index(type, 'mine').with(PATIENT).count()
export const hasThreeCopies = (): boolean => node.admin.status().registryReplicas >= 3

/** The name of the owner of each shard. */
export function owners(type: Tickets['type']): readonly string[] {
  const groups = node.admin.actors.groups().filter((group) => group.type === type && group.shard)
  const ownerOf = (n: number) => groups.find(({ shard }) => shard!.number === n)?.peer?.name ?? 'host-0'
  return Array.from({ length: groups[0]!.shard!.of }, (_, n) => ownerOf(n))
}

/** With `owners`, it files only the tickets of this host, so that no call crosses the network. */
export async function file(
  plan: Tickets & { from: number; to: number; owners?: readonly string[] },
): Promise<void> {
  const { type, count, from, to, owners } = plan
  await each(to - from, IN_FLIGHT, async (offset) => {
    const n = from + offset
    if (owners && owners[shardNumberOf(actorKey(type, nameOf(n)), owners.length)] !== node.name) return
    await node.call(type, nameOf(n), 'file', [n, userOf(n, count)], PATIENT)
  })
}

export const changes = ({ type, count, ...plan }: Tickets & Plan) =>
  drive(() => node.call(type, nameOf(anyOf(count)), 'assign', [userOf(anyOf(count), count)]), plan)

export const reads = (plan: Plan) => drive(() => node.call('Few', nameOf(0), 'read', []), plan)

export const wake = ({ type, count }: Tickets) =>
  each(1000, 16, () => node.call(type, nameOf(anyOf(count)), 'read', [], PATIENT))

export const pages = ({ type, count, ...plan }: Tickets & Plan) =>
  drive(async () => {
    const page = await node.index(type, 'mine').page(newest(userOf(anyOf(count), count)))
    if (page.rows.length !== PAGE) throw new Error(`a page of ${type} has ${page.rows.length} rows`)
  }, plan)

const watches = new DisposableStack()

/** Each user has a ticket, which no change touches. Resolves when all lists have come. */
export async function watch(users: readonly string[]): Promise<void> {
  await each(users.length, 64, async (n) => {
    await node.actor(Twice, `of-${users[n]}`).file(n, users[n]!)
    const list = watches.use(node.index('Twice', 'mine').watch(newest(users[n]!)))
    list.subscribe(() => {})
    await list.fresh()
  })
}
export const unwatch = (): void => watches.dispose()
