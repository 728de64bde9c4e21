import { hash } from 'node:crypto'
import { Actor, index, PublicError, type Workflow } from 'actor-mesh'
import { defineGateway } from 'actor-mesh/http'
import { z } from 'zod'
import { type Call, type Message, think } from './model.ts'
import { shop } from './shop.ts'

const DAY = 24 * 60 * 60 * 1000
const MAX_ROUNDS = 10
const MUST_FINISH = { cancellable: false } // "stop" waits for these, so that no refund is forgotten

type Chat = { messages: Message[]; askedAt: number }

/** Its name is the ID of its user, a dash, and anything. */
export class Agent extends Actor<Chat> {
  static readonly options = { methods: { view: { read: true } } }
  static readonly indexes = {
    byUser: index(
      ({ messages: [first], askedAt }: Chat, name) =>
        first && { key: [name.split('-')[0], askedAt], value: first.text.slice(0, 60) },
    ),
  }
  override state: Chat = { messages: [], askedAt: 0 }

  ask(text: string) {
    if (!this.workflows.start('answer', this._answer)) throw new PublicError('BUSY', 'The agent is busy.')
    this.state.messages.push({ from: 'user', text, calls: [] })
    this.state.askedAt = Date.now()
  }
  decide(id: string, verdict: 'yes' | 'no') {
    const call = this.state.messages.at(-1)?.calls.find((call) => call.id === id)
    if (call) call.verdict ??= verdict
  }
  stop() {
    this.workflows.cancel('answer')
  }
  view() {
    const [answer] = this.workflows.list()
    return { messages: this.state.messages, status: answer?.status }
  }

  async _answer(flow: Workflow) {
    for (let round = 1; round <= MAX_ROUNDS; round++) {
      const memory = await flow.turn(`recall ${round}`, () => {
        this.state.messages.push({ from: 'agent', text: '', calls: [] })
        return this.state.messages.slice(-50, -1)
      })
      const calls = await flow.step(`model ${round}`, ({ signal, update }) => {
        update(() => (this._last().text = '')) // another attempt starts clean
        return think(memory, signal, (token) => update(() => (this._last().text += token)))
      })
      if (calls.length === 0) return
      for (const [at, call] of calls.entries()) {
        const n = `${round}.${at + 1}`
        await flow.turn(`call ${n}`, () => this._last().calls.push(call))
        const result = await this._use(flow, call, n)
        await flow.turn(`result ${n}`, () => (this._last().calls[at].result = result), MUST_FINISH)
      }
    }
  }

  async _use(flow: Workflow, { toolName, input }: Call, n: string): Promise<string> {
    switch (toolName) {
      case 'lookUp':
        return flow.step(`look up ${n}`, () => shop.lookUp(input.order))
      case 'refund': {
        const verdict = () => this._last().calls.at(-1)?.verdict
        if ((await flow.until(`approval ${n}`, verdict, { timeoutMs: DAY })) !== 'yes') return 'Not approved.'
        return flow.step(`refund ${n}`, ({ key }) => shop.refund(input.order, key), MUST_FINISH)
      }
      case 'followUp':
        await flow.turn(`follow up ${n}`, () => this.schedule.after(DAY, this._remind, input.note))
        return 'Set for tomorrow.'
    }
  }

  _remind(text: string) {
    const started = this.workflows.start('answer', this._answer)
    if (started) this.state.messages.push({ from: 'reminder', text, calls: [] })
    else this.schedule.after(DAY / 24, this._remind, text)
  }
  _last() {
    return this.state.messages.at(-1)!
  }
}

export const gateway = defineGateway({
  // A browser makes up a secret, so no visitor can act as another. But anybody can be many visitors, so all share a budget.
  // Before real money is spent, check a login here, and in `allow` who may `decide`.
  user(request) {
    const secret = request.headers.get('authorization')?.match(/^Bearer ([\w-]{32,64})$/)?.[1]
    return secret ? { id: hash('sha256', secret).slice(0, 32), budgetGroup: 'visitors' } : undefined
  },
  actors: (expose) => ({
    Agent: expose(Agent, {
      allow: (user, { name }) => name.startsWith(`${user.id}-`), // only one's own chats
      methods: {
        ask: [z.string().trim().min(1).max(8000)],
        decide: [z.uuid(), z.enum(['yes', 'no'])],
        stop: [],
        view: [],
      },
    }),
  }),
  lists: (exposeIndex) => ({
    myChats: exposeIndex(Agent, 'byUser', { range: (user) => ({ prefix: [user.id], reverse: true }) }),
  }),
})

export type Api = typeof gateway
