import { Actor, type ActorContext, index, MeshError, PublicError } from 'actor-mesh'
import { AuthUser } from 'actor-mesh/better-auth'

/** Who is asking. The gateway fills this argument in. */
export type User = { id: string }

/** The name of a `Member`. The IDs of users and teams have no colons. */
export const pair = (user: string, team: string) => `${user}:${team}`

/** `since` is null until the user has joined. */
type MemberState = { since: Date | null }

/** The relation of users and teams. Each pair is an actor, like a row of a join table in SQL. */
export class Member extends Actor<MemberState> {
  static readonly options = { methods: { has: { read: true } } }
  static readonly indexes = {
    byUser: index(({ since }: MemberState, name) => {
      const [user, team] = name.split(':')
      return since && { key: [user, team] }
    }),
    byTeam: index(({ since }: MemberState, name) => {
      const [user, team] = name.split(':')
      return since && { key: [team, user], value: since }
    }),
  }
  override state: MemberState = { since: null }

  add() {
    this.state.since ??= this.context.time
  }

  /** False if the user was no member. */
  remove() {
    const wasMember = this.has()
    this.context.deleteSelf()
    return wasMember
  }

  has() {
    return this.state.since !== null
  }
}

/**
 * In a transaction, this locks the membership, so nobody writes after being removed.
 * In a live query, it makes the membership an input, so a removal ends the open watches.
 */
export async function requireMember(context: ActorContext, user: User, team: string) {
  if (!(await context.actor(Member, pair(user.id, team)).has()))
    throw new PublicError('NO_MEMBER', 'You are not a member of this team.', { status: 403 })
}

/** Only IDs are stored, because names change. A live query that looks them up here shows a new name at once. */
export async function withNames<Item extends { user: string }>(context: ActorContext, items: Item[]) {
  const users = await context.states(
    AuthUser,
    items.map(({ user }) => user),
  )
  return items.map((item, n) => ({ ...item, userName: users[n]?.fields.name ?? 'A former member' }))
}

/** For a `catch`: an actor that does not exist gives `undefined`. */
export function ifMissing(error: unknown): undefined {
  if (!(error instanceof MeshError && error.code === 'NOT_FOUND')) throw error
}
