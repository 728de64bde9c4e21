import { hash } from 'node:crypto'
import { Actor, type Connection } from 'actor-mesh'
import { defineGateway, USER } from 'actor-mesh/http'
import { z } from 'zod'

type User = { id: string; nickname: string }
type Message = { n: number; from: string; text: string; at: Date }
/** Each open page has a connection, on which it says whether its user is typing. */
type Tab = { user: User; receives: { typing: boolean }; data: { typing: boolean } }

export class Room extends Actor<{ messages: Message[] }, Tab> {
  static readonly options = { methods: { view: { read: true } } }
  override state = { messages: [] as Message[] }

  say(user: User, text: string) {
    const { messages } = this.state
    messages.push({ n: messages.length, from: user.nickname, text, at: new Date() })
  }

  /** The room keeps nothing in memory, so it may sleep or move while its tabs stay connected. */
  protected override onResume() {}

  protected override onMessage(tab: Connection<Tab>, status: Tab['receives']) {
    tab.setData(status)
  }

  view() {
    const here = [...this.connections].map(({ user, data }) => ({ nickname: user.nickname, ...data }))
    return { messages: this.state.messages.slice(-200), here }
  }
}

export const gateway = defineGateway({
  // The token is a nickname, which anybody may choose, and a secret of the tab, so that nobody gets another's ID.
  // Anybody can be many visitors, so all share a budget. A real app checks its login here.
  user(request) {
    const [token, nickname] = request.headers.get('authorization')?.match(/^Bearer (\w{1,20})\b.*/) ?? []
    return token && nickname
      ? { id: hash('sha256', token).slice(0, 32), nickname, budgetGroup: 'visitors' }
      : undefined
  },
  actors: (expose) => ({
    Room: expose(Room, {
      allow: (_user, { name }) => /^[\w-]{1,30}$/.test(name),
      methods: { say: [USER, z.string().trim().min(1).max(2000)], view: [] },
      connect: z.object({ typing: z.boolean() }),
    }),
  }),
})

export type Api = typeof gateway
