import { Actor, index, MeshError, PublicError, type Workflow } from 'actor-mesh'
import { AuthUser } from 'actor-mesh/better-auth'
import { ifMissing, Member } from './members'
import { inPages } from './pages'
import { Team, Ticket } from './teams'

const MAX_TEAMS = 20
/** An actor's outbox has a limit, and sends leave it only once they are stored. */
const SENDS_PER_CHECKPOINT = 100

/**
 * What a user does across teams. Its name is the user's ID.
 *
 * Say that Ada joins a team on her phone while she deletes her account on her laptop. `join` reads the account, which
 * locks it. So either `join` finds that the account is gone, or the erasure finds the new membership.
 */
export class Person extends Actor {
  static readonly options = {
    methods: { createTeam: { transaction: true }, join: { transaction: true }, view: { read: true } },
  }
  static readonly indexes = { all: index((_, id) => ({ key: id })) }
  override state = {}

  async view() {
    const { name, email } = await this.#requireAccount()
    const named = async (id: string) => ({
      id,
      name: await this.context.actor(Team, id).name().catch(ifMissing),
    })
    return { name, email, teams: await Promise.all((await this.#teams()).map(named)) }
  }

  async createTeam(name: string) {
    await this.#requireRoom()
    const team = this.context.randomUUID()
    await this.context.actor(Team, team).create(this.context.name, name)
    return team
  }

  async join(team: string, invitation: string) {
    await this.#requireRoom()
    const isAdmitted = await this.context
      .actor(Team, team)
      .admit(this.context.name, invitation)
      .catch(ifMissing)
    if (!isAdmitted) throw new PublicError('EXPIRED', 'This link is no longer valid.')
  }

  async eraseIfDeleted() {
    if (!(await this.#account())) this.workflows.start('erase', this._erase)
  }

  /** The memberships go first, so that no comment can follow. Tickets belong to their teams, and stay. */
  async _erase(flow: Workflow) {
    const id = this.context.name
    await inPages(
      flow,
      'leave the teams',
      () => this.#teams(),
      (team, key) => this.context.actor(Team, team).with(key).removeMember({ id }, id),
    )
    await inPages(
      flow,
      'delete the comments',
      async () => (await this.context.index(Ticket, 'byCommenter').page({ prefix: [id], limit: 1000 })).rows,
      ({ name }, key) => this.context.actor(Ticket, name).with(key).eraseCommentsOf(id),
    )
    await flow.turn('delete the person', () => this.context.deleteSelf())
  }

  async #teams() {
    const { rows } = await this.context.index(Member, 'byUser').page({ prefix: [this.context.name] })
    return rows.map(({ key: [, team] }) => team)
  }

  #account() {
    return this.context.actor(AuthUser, this.context.name).get()
  }

  async #requireAccount() {
    const account = await this.#account()
    if (!account) throw new PublicError('DELETED', 'This account has been deleted.', { status: 403 })
    return account
  }

  async #requireRoom() {
    await this.#requireAccount()
    if ((await this.#teams()).length >= MAX_TEAMS)
      throw new PublicError('FULL', `You can be in at most ${MAX_TEAMS} teams.`)
  }
}

/**
 * A consumer of the change feed, which a job calls each minute. Unlike a hook of Better Auth, it also sees a deletion if the
 * server dies just afterwards.
 */
export class DeletedUsers extends Actor<{ cursor?: string }> {
  override state: { cursor?: string } = {}

  async catchUp() {
    const { context } = this
    if (this.state.cursor === undefined) this.schedule.after(0, this.sweep)
    try {
      let sent = 0
      for await (const { name, state, cursor } of context.changes(AuthUser, { after: this.state.cursor })) {
        this.state.cursor = cursor
        if (state) continue
        // A send is stored together with the cursor. After a call, a crash would fail this run, because no feed can be repeated.
        await context.actor(Person, name).send.eraseIfDeleted()
        if (++sent === SENDS_PER_CHECKPOINT) return this.checkpoint()
      }
    } catch (error) {
      if (!(error instanceof MeshError && error.code === 'CURSOR_EXPIRED')) throw error
      this.state.cursor = undefined // The next run begins anew, as it must after a restore.
    }
  }

  /** A feed without a cursor does not tell of earlier deletions. This finds them, among a hundred people a second. */
  async sweep(after?: string) {
    const { rows, next } = await this.context.index(Person, 'all').page({ after })
    for (const { name } of rows) await this.context.actor(Person, name).send.eraseIfDeleted()
    if (next) this.schedule.after(1000, this.sweep, next)
  }
}
