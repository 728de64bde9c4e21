// What the trial rude-growth adds to the tracker: ordinary classes that keep whatever they get, and check nothing.

import { z } from 'zod'
import { Actor, type Connection, index, type Workflow } from '../../node/index.ts'
import type { GatewayOptions } from '../../node/web/http/index.ts'

const DAY_MS = 24 * 60 * 60 * 1000

type Visit = { user: { id: string }; receives: string; sends: string; data: string }

export class Board extends Actor<{ items: unknown[]; fields: Map<string, unknown> }, Visit> {
  static readonly options = {
    methods: { all: { read: true }, page: { read: true }, share: { transaction: true } },
  }
  override state = { items: [] as unknown[], fields: new Map<string, unknown>() }

  add(item: unknown): number {
    return this.state.items.push(item)
  }
  /** Returns the value, as the update of a REST API does. So an idempotency key has to keep that value. */
  set(field: string, value: unknown): unknown {
    this.state.fields.set(field, value)
    return value
  }
  all(): Board['state'] {
    return this.state
  }
  page(from: number): unknown[] {
    return this.state.items.slice(from, from + 1)
  }
  /** The pages are in the trail of the call. */
  async copy(sources: string[]): Promise<void> {
    for (const source of sources) {
      const page = await this.context.actor(Board, source).page(0)
      await this.context.actor(Board, `${this.context.name}-copy`).set(source, page)
    }
  }
  async share(others: string[], item: unknown): Promise<void> {
    for (const other of others) await this.context.actor(Board, other).add(item)
  }
  remind(texts: string[]): void {
    for (const text of texts) this.schedule.after(DAY_MS, this.add, text)
  }
  async mail(addresses: string[], text: string): Promise<void> {
    for (const address of addresses) await this.context.actor(Mailbox, address).send.deliver(text)
  }
  review(texts: string[]): void {
    for (const text of texts) this.workflows.start(this.context.randomUUID(), this._review, text)
  }
  async _review(flow: Workflow, text: string): Promise<void> {
    const draft = await flow.step('draft', () => text.toUpperCase())
    await flow.sleep('wait', DAY_MS)
    await flow.turn('publish', () => void this.add(draft))
  }
  protected override onMessage(connection: Connection<Visit>, status: string): void {
    connection.setData(status)
    this.add(status)
  }
}

export class Mailbox extends Actor {
  static readonly options = { retry: { attempts: 2 } }

  /** The mail server of a `slow` address never answers, and all others refuse. */
  async deliver(_text: string): Promise<void> {
    if (this.context.name.startsWith('slow')) await new Promise(() => {})
    throw new Error(`no mailbox for ${this.context.name}`)
  }
}

export class Article extends Actor {
  static readonly indexes = {
    tags: index(({ tags, summary }: Article['state']) => tags.map((tag) => ({ key: [tag], value: summary }))),
  }
  override state = { tags: [] as string[], summary: '' }

  save(tags: string[], summary: string): void {
    this.state.tags = tags
    this.state.summary = summary
  }
}

const text = z.string()
const texts = z.array(text)

export const exposeGrowing: GatewayOptions['actors'] = (expose) => ({
  Board: expose(Board, {
    allow: () => true,
    methods: {
      add: [z.unknown()],
      set: [text, z.unknown()],
      all: [],
      page: [z.int()],
      copy: [texts],
      share: [texts, z.unknown()],
      remind: [texts],
      mail: [texts, text],
      review: [texts],
    },
    connect: text,
  }),
  Article: expose(Article, { allow: () => true, methods: { save: [texts, text] } }),
})
