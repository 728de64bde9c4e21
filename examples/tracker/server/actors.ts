import { randomBytes } from 'node:crypto'
import { Actor, index, NotFoundError, PublicError, unique, type Workflow } from 'actor-mesh'
import { deliver, type Event, type Webhook } from './webhooks'

const MINUTE = 60_000
const DAY = 24 * 60 * MINUTE

/** For a `catch`: an actor that does not exist gives `undefined`. */
export function ifMissing(error: unknown): undefined {
  if (!(error instanceof NotFoundError)) throw error
}

type Report = { at: Date; open: number; closed: number }
type UserState = {
  /** Empty once the user has left. */
  email: string
  passwordHash: string
  /** When the password was last tried. */
  guesses: number[]
  /** From the digest of a token to the time at which it expires. */
  sessions: Map<string, Date>
  webhook?: Webhook
  report?: Report
}

const nobody = (): UserState => ({
  email: '',
  passwordHash: '',
  guesses: [],
  sessions: new Map(),
})

/** Its name is a random ID, because names appear in logs. It never sees a password or a token. */
export class User extends Actor<UserState> {
  static readonly options = { creates: ['register'], readOnly: ['profile', 'sessionEnd'] } as const
  static readonly indexes = { email: unique((user: UserState) => user.email) }
  override state = nobody()

  register(email: string, passwordHash: string) {
    this.state = { ...nobody(), email, passwordHash }
  }

  /** Gives the hash for one guess of the password. */
  guess() {
    const recent = this.state.guesses.filter((at) => at > Date.now() - 10 * MINUTE)
    if (recent.length >= 10) throw new PublicError('LOCKED', 'Too many attempts. Try again in ten minutes.')
    this.state.guesses = [...recent, Date.now()]
    return this.state.passwordHash
  }

  startSession(digest: string) {
    if (!this.state.email) throw new PublicError('DELETED', 'This account has been deleted.')
    const end = new Date(Date.now() + 30 * DAY)
    const open = [...this.state.sessions].filter(([known]) => this.sessionEnd(known))
    this.state.sessions = new Map(open.slice(-19)).set(digest, end)
    this.state.guesses = []
    return end
  }

  sessionEnd(digest: string) {
    const end = this.state.sessions.get(digest)
    return end && end.getTime() > Date.now() ? end : undefined
  }

  /** The session stays known, so that a logout that failed half-way can be repeated. */
  endSession(digest: string) {
    if (!this.state.sessions.has(digest)) return false
    this.state.sessions.set(digest, new Date(0))
    return true
  }

  profile() {
    const { email, webhook, report } = this.state
    return email ? { email, webhook, report } : undefined
  }

  setWebhook(url: string | null) {
    if (url === this.state.webhook?.url) return
    this.state.webhook = url ? { url, secret: `whsec_${randomBytes(24).toString('base64')}` } : undefined
  }

  async makeReport(at: Date) {
    const tickets = this.context.index(Ticket, 'byOwner')
    const { name } = this.context
    const open = await tickets.count({ prefix: [name, 'open'] })
    const closed = await tickets.count({ prefix: [name, 'closed'], gte: new Date(+at - DAY), lt: at })
    this.state.report = { at, open, closed }
    const event = { type: 'report', timestamp: at, data: { open, closed } }
    if (this.state.webhook) this.workflows.start('report', this._deliver, this.state.webhook, event)
  }

  async _deliver(flow: Workflow, webhook: Webhook, event: Event) {
    await deliver(flow, this.context.services, this.context.name, webhook, event)
  }

  /** One change frees the address, ends all sessions and starts the workflow that deletes the rest. */
  leave() {
    this.state = nobody()
    this.workflows.start('erase', this._erase)
  }

  async _erase(flow: Workflow) {
    const deleteTickets = async () => {
      for (;;) {
        const { rows } = await this.context.index(Ticket, 'byOwner').page({ prefix: [this.context.name] })
        if (rows.length === 0) return
        await Promise.all(rows.map(({ name }) => this.context.actor(Ticket, name).remove().catch(ifMissing)))
      }
    }
    await flow.step('delete the tickets', deleteTickets, { attempts: Infinity })
    await flow.turn('delete the user', () => this.context.deleteSelf())
  }
}

export const PRIORITIES = ['low', 'normal', 'urgent'] as const
export type Priority = (typeof PRIORITIES)[number]
export type Status = 'open' | 'closed'
type TicketState = {
  title: string
  priority: Priority
  status: Status
  /** When it got its status. */
  since: Date
  notes: { at: Date; text: string }[]
}

/** A ticket's name is `<owner>_<ID>`. The page chooses the ID, so a form that is sent twice means one ticket. */
const ownerOf = (ticket: string) => ticket.split('_')[0]

export class Ticket extends Actor<TicketState> {
  static readonly options = { creates: ['open'], transactions: ['open'], readOnly: ['view'] } as const
  static readonly indexes = {
    byOwner: index(({ title, priority, status, since, notes }: TicketState, name) => ({
      key: [ownerOf(name), status, since],
      value: { title, priority, since, notes: notes.length },
    })),
  }
  override state: TicketState = {
    title: '',
    priority: 'normal',
    status: 'open',
    since: new Date(0),
    notes: [],
  }

  async open(title: string, priority: Priority) {
    if (this.state.title) return
    // This locks the owner. So the ticket is either refused, or in the index before `leave` looks for it.
    if (!(await this.context.actor(User, ownerOf(this.context.name)).profile()))
      throw new PublicError('DELETED', 'This account has been deleted.')
    this.state = { title, priority, status: 'open', since: new Date(), notes: [] }
    this.#announce('ticket.opened')
  }

  setStatus(status: Status) {
    if (status === this.state.status) return
    this.state.status = status
    this.state.since = new Date()
    this.#announce(status === 'open' ? 'ticket.reopened' : 'ticket.closed')
  }

  addNote(text: string) {
    if (this.state.notes.length >= 200) throw new PublicError('FULL', 'A ticket has at most 200 notes.')
    this.state.notes.push({ at: new Date(), text })
  }

  view() {
    return this.state
  }

  remove() {
    this.context.deleteSelf()
  }

  #announce(type: string) {
    const { title, priority, since } = this.state
    const event = { type, timestamp: since, data: { id: this.context.name, title, priority } }
    this.workflows.start(crypto.randomUUID(), this._announce, event)
  }

  async _announce(flow: Workflow, event: Event) {
    const id = ownerOf(this.context.name)
    const askOwner = () => this.context.actor(User, id).profile().catch(ifMissing)
    const owner = await flow.step('ask the owner', askOwner, { attempts: Infinity })
    if (owner?.webhook) await deliver(flow, this.context.services, id, owner.webhook, event)
  }
}

/** The nightly job. It tells a hundred users a second to make their reports. */
export class Reports extends Actor {
  async run(dueAt: Date, after?: string) {
    const { rows, next } = await this.context.index(User, 'email').page({ after })
    for (const { name } of rows) await this.context.actor(User, name).send.makeReport(dueAt)
    if (next) this.schedule.after(1000, this.run, dueAt, next)
  }
}
