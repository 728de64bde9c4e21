// An actor that reads its own index and feed. It has a worker, except on a test mesh.

import { Actor, index, type Workflow } from '../../../index.ts'

type State = { tag: string; atStart: number; atEnd: number; inStep: string }

export const PLACES = ['step', 'index in body', 'feed in body'] as const
export const ENDED_FLOWS = /^1 red(.*read in a step, too){2}/

export class Note extends Actor<State> {
  static readonly options = {
    methods: { peek: { read: true }, label: { read: true }, readAfter: { read: true } },
    isolation: { worker: import.meta.url },
  }
  static readonly indexes = { byTag: index(({ tag }: State) => tag && { key: tag }) }
  override state = { tag: '', atStart: -1, atEnd: -1, inStep: '' }
  readonly #byTag = this.context.index(Note, 'byTag')

  protected override async onActivate() {
    this.state.atStart = await this.#byTag.count()
  }
  protected override async onDeactivate() {
    this.state.atEnd = await this.#byTag.count()
  }
  tag(tag: string) {
    this.state.tag = tag
  }
  atEnd() {
    return this.state.atEnd
  }
  async survey() {
    const { rows } = await this.#byTag.page({ prefixes: [['blue'], ['red']], states: true })
    const { rows: counts } = await this.#byTag.counts()
    const states = await this.context.states(
      Note,
      rows.map(({ name }) => name),
    )
    const { ready } = await this.#byTag.status()
    const found = {
      names: rows
        .filter(({ state }, n) => state.tag === 'red' && states[n]?.tag === 'red')
        .map(({ name }) => name),
      counts,
      ready,
      tags: await this.readAfter(),
      atStart: this.state.atStart,
    }
    for await (const watched of this.#byTag.watchCount()) return { ...found, watched }
    return found
  }
  async readAfter(after?: string): Promise<(string | undefined)[]> {
    const tags = []
    for await (const { state } of this.context.changes(Note, { after })) tags.push(state?.tag)
    return tags
  }
  async peek() {
    const { rows } = await this.#byTag.page({ prefix: ['red'], states: true })
    const [own] = await this.context.states(Note, ['a'])
    const alike = rows.filter(({ state }) => state.tag === own?.tag)
    return Promise.all(alike.map(({ name }) => this.context.actor(Note, name).label()))
  }
  label() {
    return `${this.context.name} is ${this.state.tag}`
  }
  begin(place: (typeof PLACES)[number]) {
    this.workflows.start(place, this._flow, place)
  }
  async _flow(flow: Workflow, place: (typeof PLACES)[number]) {
    if (place === 'index in body') await this.#byTag.count()
    if (place === 'feed in body') await this.readAfter()
    const found = await flow.step(
      'read',
      async () => `${await this.#byTag.count()} ${await this.readAfter()}`,
    )
    await flow.turn('keep', () => {
      this.state.inStep = found
    })
  }
  flows() {
    return `${this.state.inStep} ${JSON.stringify(this.workflows.list())}`
  }
}
