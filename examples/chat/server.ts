import { Actor } from 'actor-mesh'
import { defineGateway, expose, USER } from 'actor-mesh/http'
import { z } from 'zod'

type User = { id: string }
type Message = { n: number; from: string; text: string; at: Date }

export class Room extends Actor<{ messages: Message[] }, { user: User; value: { typing: boolean } }> {
  static readonly options = { readOnly: ['view'] }
  override state = { messages: [] as Message[] }

  say(user: User, text: string) {
    const { messages } = this.state
    messages.push({ n: messages.length, from: user.id, text, at: new Date() })
  }

  view() {
    const here = [...this.context.present.values()].map(({ user, value }) => ({ ...user, ...value }))
    return { messages: this.state.messages.slice(-200), here }
  }
}

export const gateway = defineGateway({
  // The token is just a name, so anybody can be anybody. A real app checks its login here.
  user(request) {
    const id = request.headers.get('authorization')?.match(/^Bearer (\w{1,20})$/)?.[1]
    return id ? { id } : undefined
  },
  actors: {
    Room: expose(Room, {
      allow: (_user, { name }) => /^[\w-]{1,30}$/.test(name),
      methods: { say: [USER, z.string().trim().min(1).max(2000)], view: [] },
      presence: z.object({ typing: z.boolean() }),
    }),
  },
})

export type Api = typeof gateway
