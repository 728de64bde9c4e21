// Teams and their tickets. The third ticket of the team `a1f0` is the actor `Ticket/a1f0_3`.

import { randomBytes, randomUUID } from 'node:crypto'
import { Actor, index, PublicError, type Workflow } from 'actor-mesh'
import { Member, pair, requireMember, type User, withNames } from './members'
import { inPages } from './pages'
import { deliver, type Event, type Webhook } from './webhooks'

const DAY = 24 * 3600_000
const QUOTA = 250
/** So many fit into one page of an index, and into one transaction. */
const MAX_MEMBERS = 50
const MAX_COMMENTS = 200

type TeamState = {
  name: string
  /** Empty while the team is being deleted. */
  owner: string
  /** The secret in the link with which people join. */
  invitation?: string
  /** How many tickets the team may have. */
  quota: number
  lastNumber: number
  webhook?: Webhook
  report?: { at: Date; open: number; closed: number }
}

export class Team extends Actor<TeamState> {
  static readonly options = {
    methods: {
      create: { creates: true, transaction: true },
      admit: { transaction: true },
      removeMember: { transaction: true },
      openTicket: { transaction: true },
      delete: { transaction: true },
      name: { read: true },
      view: { read: true },
      tickets: { read: true },
      webhook: { read: true },
    },
  }
  static readonly indexes = { all: index((_: TeamState, id) => ({ key: id })) }
  override state: TeamState = { name: '', owner: '', quota: QUOTA, lastNumber: 0 }

  async create(owner: string, name: string) {
    this.state = { ...this.state, name, owner, invitation: randomUUID() }
    await this.#member(owner).add()
  }

  name() {
    return this.state.name
  }

  rename(user: User, name: string) {
    this.#requireOwner(user)
    this.state.name = name
  }

  async view(user: User) {
    await requireMember(this.context, user, this.context.name)
    const members = await withNames(this.context, await this.#members())
    const { name, owner, report, invitation, webhook } = this.state
    return { name, owner, report, members, ...(user.id === owner && { invitation, webhook }) }
  }

  async admit(newcomer: string, invitation: string) {
    if (invitation !== this.state.invitation) return false
    const others = (await this.#members()).filter(({ user }) => user !== newcomer)
    if (others.length >= MAX_MEMBERS)
      throw new PublicError('FULL', `A team has at most ${MAX_MEMBERS} members.`)
    await this.#member(newcomer).add()
    return true
  }

  /** Anybody may leave. An owner is followed by the oldest member, and the last one takes the team along. */
  async removeMember(user: User, member: string) {
    if (member !== user.id) this.#requireOwner(user)
    if (member === this.state.owner) {
      const heir = (await this.#members()).find((other) => other.user !== member)
      if (!heir) return this.delete(user)
      this.state.owner = heir.user
      this.state.webhook = undefined // It would keep telling the former owner about new tickets.
    }
    // The old link must not let them back in.
    if (await this.#member(member).remove()) this.state.invitation = randomUUID()
  }

  /** The team is locked while it counts, so two cannot take the last place. And there is no counter that could leak. */
  async openTicket(user: User, title: string, priority: Priority) {
    const { context, state } = this
    await requireMember(context, user, context.name)
    if ((await this.#tickets.count({ prefix: [context.name] })) >= state.quota)
      throw new PublicError('QUOTA', `This team may have ${state.quota} tickets. Delete one first.`)
    const id = `${context.name}_${++state.lastNumber}`
    await context.actor(Ticket, id).create(user.id, title, priority)
    return id
  }

  /** For the operator: the gateway does not offer it. */
  setQuota(quota: number) {
    this.state.quota = quota
  }

  async tickets(user: User, status: Status, after?: string | null) {
    const team = this.context.name
    await requireMember(this.context, user, team)
    const [{ rows, next }, open, closed] = await Promise.all([
      this.#tickets.page({ prefix: [team, status], reverse: true, limit: 10, after: after ?? undefined }),
      this.#tickets.count({ prefix: [team, 'open'] }),
      this.#tickets.count({ prefix: [team, 'closed'] }),
    ])
    const tickets = rows.map(({ name, value }) => ({ id: name, ...value }))
    return { tickets: await withNames(this.context, tickets), next, open, closed, quota: this.state.quota }
  }

  webhook() {
    return this.state.webhook
  }

  setWebhook(user: User, url: string | null) {
    this.#requireOwner(user)
    if (url === this.state.webhook?.url) return
    this.state.webhook = url ? { url, secret: `whsec_${randomBytes(24).toString('base64')}` } : undefined
  }

  async makeReport(at: Date) {
    const team = this.context.name
    const open = await this.#tickets.count({ prefix: [team, 'open'] })
    const closed = await this.#tickets.count({ prefix: [team, 'closed'], gte: new Date(+at - DAY), lt: at })
    this.state.report = { at, open, closed }
    const event = { type: 'report', timestamp: at, data: { open, closed } }
    if (this.state.webhook) this.workflows.start('report', this._deliver, this.state.webhook, event)
  }

  async _deliver(flow: Workflow, webhook: Webhook, event: Event) {
    await deliver(flow, this.context.services, this.context.name, webhook, event)
  }

  /** All members lose their access in one commit. The tickets may be too many for that, so a workflow deletes them. */
  async delete(user: User) {
    this.#requireOwner(user)
    for (const member of await this.#members()) await this.#member(member.user).remove()
    this.state = { name: '', owner: '', quota: 0, lastNumber: 0 }
    this.workflows.cancel('report')
    this.workflows.start('erase', this._erase)
  }

  async _erase(flow: Workflow) {
    await inPages(
      flow,
      'delete the tickets',
      async () => (await this.#tickets.page({ prefix: [this.context.name] })).rows,
      ({ name }, key) => this.context.actor(Ticket, name).with(key).erase(),
    )
    await flow.turn('delete the team', () => this.context.deleteSelf())
  }

  get #tickets() {
    return this.context.index(Ticket, 'byTeam')
  }

  #member(user: string) {
    return this.context.actor(Member, pair(user, this.context.name))
  }

  /** In the order in which they have joined. */
  async #members() {
    const { rows } = await this.context.index(Member, 'byTeam').page({ prefix: [this.context.name] })
    return rows
      .map(({ key: [, user], value: since }) => ({ user, since }))
      .sort((a, b) => +a.since - +b.since)
  }

  #requireOwner(user: User) {
    if (user.id !== this.state.owner)
      throw new PublicError('NO_OWNER', 'Only the owner of the team may do that.', { status: 403 })
  }
}

export const PRIORITIES = ['low', 'normal', 'urgent'] as const
export type Priority = (typeof PRIORITIES)[number]
export type Status = 'open' | 'closed'
type TicketState = {
  /** Who has opened it. */
  user: string
  title: string
  priority: Priority
  status: Status
  /** When it got its status. */
  since: Date
  /** They are few, and are read with their ticket. As a part of its state, they cannot outlive it. */
  comments: { user: string; at: Date; text: string }[]
}

const teamOf = (ticket: string) => ticket.split('_')[0]

export class Ticket extends Actor<TicketState> {
  static readonly options = {
    methods: {
      create: { creates: true }, // A late comment does not bring a deleted ticket back.
      rename: { transaction: true },
      setStatus: { transaction: true },
      comment: { transaction: true },
      delete: { transaction: true },
      view: { read: true },
    },
  }
  static readonly indexes = {
    byTeam: index(({ user, title, priority, status, since, comments }: TicketState, id) => ({
      key: [teamOf(id), status, since],
      value: { user, title, priority, since, comments: comments.length },
    })),
    byCommenter: index(({ comments }: TicketState) =>
      [...new Set(comments.map(({ user }) => user))].map((key) => ({ key })),
    ),
  }
  override state: TicketState = {
    user: '',
    title: '',
    priority: 'normal',
    status: 'open',
    since: new Date(0),
    comments: [],
  }

  create(user: string, title: string, priority: Priority) {
    this.state = { user, title, priority, status: 'open', since: new Date(), comments: [] }
    this.#announce('ticket.opened')
  }

  async view(user: User) {
    await this.#requireMember(user)
    const [ticket] = await withNames(this.context, [this.state])
    return { ...ticket, comments: await withNames(this.context, ticket.comments) }
  }

  async rename(user: User, title: string) {
    await this.#requireMember(user)
    this.state.title = title
  }

  async setStatus(user: User, status: Status) {
    await this.#requireMember(user)
    if (status === this.state.status) return
    this.state.status = status
    this.state.since = new Date()
    this.#announce(status === 'open' ? 'ticket.reopened' : 'ticket.closed')
  }

  async comment(user: User, text: string) {
    await this.#requireMember(user)
    if (this.state.comments.length >= MAX_COMMENTS)
      throw new PublicError('FULL', `A ticket has at most ${MAX_COMMENTS} comments.`)
    this.state.comments.push({ user: user.id, at: new Date(), text })
  }

  async delete(user: User) {
    await this.#requireMember(user)
    this.erase()
  }

  /** Gives up the ticket's undelivered webhooks, or each would leave a dead letter. */
  erase() {
    for (const { id } of this.workflows.list()) this.workflows.cancel(id)
    this.context.deleteSelf()
  }

  eraseCommentsOf(author: string) {
    this.state.comments = this.state.comments.filter(({ user }) => user !== author)
  }

  #requireMember(user: User) {
    return requireMember(this.context, user, teamOf(this.context.name))
  }

  #announce(type: string) {
    const { title, priority, since } = this.state
    const event = { type, timestamp: since, data: { id: this.context.name, title, priority } }
    this.workflows.start(randomUUID(), this._announce, event)
  }

  async _announce(flow: Workflow, event: Event) {
    const team = teamOf(this.context.name)
    const askTeam = () => this.context.actor(Team, team).webhook()
    const webhook = await flow.step('ask the team', askTeam, { attempts: Infinity })
    if (webhook) await deliver(flow, this.context.services, team, webhook, event)
  }
}
