import { hash } from 'node:crypto'
import { Actor, type Connection, PublicError } from 'actor-mesh'
import { defineGateway, USER } from 'actor-mesh/http'
import { z } from 'zod'
import * as game from './game.ts'

type User = { id: string; name: string }
type Play = { user: User; receives: game.Input; sends: game.Frame }

const newState = () => ({
  world: game.newWorld(),
  /** The ID of the user in each seat. A bot plays where there is none. */
  seats: Array.from({ length: game.SEATS }, (): string | null => null),
  players: new Map<string, game.Player>(),
})

export class Arena extends Actor<ReturnType<typeof newState>, Play> {
  static readonly options = {
    durability: { everyMs: 250 }, // A crash may take back a moment of play,
    methods: {
      buy: { durability: 'synced' }, // but no purchase.
      view: { read: true },
      _tick: { everyMs: 50, pacesMessages: true },
    },
  }
  override state = newState()

  protected override onConnect({ user }: Connection<Play>) {
    const { world, seats, players } = this.state
    if (seats.includes(user.id)) return
    const player = players.get(user.id) ?? game.newPlayer(user.name)
    if (seats[player.seat] !== null) {
      player.seat = seats.indexOf(null)
      if (player.seat < 0) throw new PublicError('FULL', 'All seats of this arena are taken.')
      world.balls[player.seat] = game.newBall(player.seat)
    }
    seats[player.seat] = user.id
    players.set(user.id, player)
  }

  /** Players keep their connections through a failover. Each frame is a whole picture, so a gap needs no repair. */
  protected override onResume() {}

  protected override onMessage({ user }: Connection<Play>, input: game.Input) {
    game.steer(this.state.world, this.state.seats.indexOf(user.id), input)
  }

  protected override onDisconnect({ id, user }: Connection<Play>) {
    const isStillHere = [...this.connections].some((other) => other.id !== id && other.user.id === user.id)
    const seat = this.state.seats.indexOf(user.id)
    if (!isStillHere && seat >= 0) this.state.seats[seat] = null
  }

  _tick(elapsedMs: number) {
    const frame = game.advance(this.state.world, this.#seated(), elapsedMs)
    this.connections.broadcast(frame, { skippable: true }) // A player on a slow link must not see the past.
  }

  buy(user: User, upgrade: game.Upgrade) {
    const player = this.state.players.get(user.id)
    if (!player || player.coins < game.priceOf(player.levels[upgrade]))
      throw new PublicError('TOO_DEAR', 'You do not have enough coins for that.')
    player.coins -= game.priceOf(player.levels[upgrade])
    return ++player.levels[upgrade]
  }

  /** What seldom changes is watched, so a page has it from its first moment and after any gap. */
  view(user: User) {
    return { me: this.state.players.get(user.id), names: this.#seated().map((player) => player?.name) }
  }

  #seated() {
    return this.state.seats.map((id) => (id === null ? undefined : this.state.players.get(id)))
  }
}

const axis = z.number().min(-1).max(1)

export const gateway = defineGateway({
  // The token is a name, which anybody may choose, and a secret of the tab, so that nobody gets another's ID.
  // Anybody can be many visitors, so all share a budget. A real game checks its login here.
  user(request) {
    const [token, name] = request.headers.get('authorization')?.match(/^Bearer (\w{1,12})\b.*/) ?? []
    return token && name
      ? { id: hash('sha256', token).slice(0, 32), name, budgetGroup: 'visitors' }
      : undefined
  },
  actors: (expose) => ({
    Arena: expose(Arena, {
      allow: (_user, { name }) => /^[\w-]{1,30}$/.test(name),
      methods: { buy: [USER, z.enum(game.UPGRADES)], view: [USER] },
      connect: z.object({ x: axis, y: axis, dash: z.boolean() }),
    }),
  }),
})

export type Api = typeof gateway
