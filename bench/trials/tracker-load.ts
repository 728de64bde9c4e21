// Two releases of the tracker and its users, for the trial pm2.
//
// Each user has a team, does one thing after the other in it, and writes that into a ledger when it is acknowledged. So the
// ledger says exactly what all lists must show. The comments come from the next user, who is a member, too.
// The first user also has a browser, whose page is compared after each step and never reloaded.

import { randomInt, randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { cpSync, existsSync, mkdirSync, mkdtempSync, realpathSync, rmSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { json } from 'node:stream/consumers'
import { isDeepStrictEqual } from 'node:util'
import { type Browser, chromium, type Page } from 'playwright-core'
import {
  addTicket,
  buildTracker,
  createTeam,
  edit,
  enter,
  installExample,
  listOf,
  newDevice,
} from '../../examples/test-support/tracker.ts'
import { PACKAGE_ROOT } from '../../node/entries.ts'
import { CHROMIUM } from '../../node/test-support/chromium.ts'
import { round, sleep, spread, type Trial } from './trial.ts'

const USERS = 8
const PRIORITIES = ['low', 'normal', 'urgent']
const STATUSES = ['open', 'closed']
const PATIENCE_MS = 60_000

interface Ticket {
  readonly id: string
  readonly title: string
  readonly priority: string
  readonly comments: string[]
  status: string
}

interface User {
  readonly id: string
  readonly cookie: string
  readonly team: string
  /** The ledger, in the order of the lists: the latest change of status comes first. */
  tickets: Ticket[]
}

interface Phase {
  readonly name: string
  readonly ms: number[]
  /** Why requests had to be repeated. */
  readonly repeats: string[]
}

export interface Stage {
  readonly folder: string
  /** It has the project in `tracker`, and the releases in `first` and `second`. */
  readonly builds: string
  readonly browser: Browser
  /** They run at the end, the last one first. */
  readonly ends: (() => unknown)[]
  /** Unless the trial sets it, the folder stays. */
  ok: boolean
}

export async function prepare({ say, teardown, builds }: Trial): Promise<Stage> {
  if (CHROMIUM === undefined) throw new Error('this trial needs Chromium')
  const folder = realpathSync(mkdtempSync(join(tmpdir(), 'tracker-')))
  const ends: (() => unknown)[] = []
  const stage = { folder, builds: builds ?? folder, ends, ok: false }
  teardown(async () => {
    for (const end of ends.toReversed()) await end()
    if (stage.ok) rmSync(folder, { recursive: true })
    else say(`the logs are in ${folder}`)
  })

  if (existsSync(join(stage.builds, 'second'))) renewPackage(stage.builds)
  else {
    say('building two releases')
    mkdirSync(stage.builds, { recursive: true })
    await buildReleases(stage.builds)
  }
  const browser = await chromium.launch({ executablePath: CHROMIUM, args: ['--no-sandbox'] })
  ends.push(() => browser.close())
  return Object.assign(stage, { browser })
}

/** The package stays outside of the server's bundles, so earlier builds can run its present dist/. */
function renewPackage(builds: string): void {
  for (const name of ['tracker', 'first', 'second'])
    cpSync(new URL('dist', PACKAGE_ROOT), join(builds, name, 'node_modules/actor-mesh/dist'), {
      recursive: true,
    })
}

/** The second has a new index with its list, and another text in its page. */
async function buildReleases(folder: string): Promise<void> {
  const project = await installExample(folder, 'tracker')
  const [teams, mesh] = [join(project, 'server/teams.ts'), join(project, 'mesh.ts')]
  // These users work much faster than people.
  edit(teams, 'QUOTA = 250', 'QUOTA = 100_000')
  edit(mesh, 'defineGateway({', 'defineGateway({ budget: { callMsPerSecond: 250, watchMsPerSecond: 250 },')
  await buildTracker(project, join(folder, 'first'))
  edit(
    teams,
    'byTeam: index(',
    'byPriority: index((s: TicketState) => ({ key: [s.user, s.priority, s.since] })), byTeam: index(',
  )
  edit(
    mesh,
    'actors: (expose)',
    `lists: (exposeIndex) => ({ byPriority: exposeIndex(Ticket, 'byPriority', {
      args: [z.enum(PRIORITIES)], range: (user, priority) => ({ prefix: [user.id, priority], reverse: true }),
    }) }), actors: (expose)`,
  )
  edit(join(project, 'app/teams/[team]/page.tsx'), 'What needs doing?', 'What is next?')
  await buildTracker(project, join(folder, 'second'))
  // A page of one release may ask a worker of the other for its scripts. So each release has those of both.
  const scriptsOf = (release: string): string => join(folder, release, '.next/static')
  cpSync(scriptsOf('first'), scriptsOf('second'), { recursive: true })
  cpSync(scriptsOf('second'), scriptsOf('first'), { recursive: true })
}

export async function until(what: string, isSo: () => Promise<boolean> | boolean): Promise<void> {
  const end = performance.now() + PATIENCE_MS
  while (!(await isSo())) {
    if (performance.now() > end) throw new Error(`waited in vain for ${what}`)
    await sleep(50)
  }
}

export class Load {
  readonly users: User[] = []
  readonly phases: Phase[] = []
  readonly wrong: string[] = []
  /** From an acknowledgement until the browser shows it. */
  readonly lags: number[] = []
  /** The webhooks that are due. */
  readonly events: string[] = []
  writes = 0
  sentTwice = 0
  posts = 0
  running: Promise<unknown> = Promise.resolve()
  readonly #url: string
  readonly #trial: Trial
  /** Webhooks by their IDs. */
  readonly #received = new Map<unknown, string>()
  readonly #turns = new Map<User, Promise<unknown>>()
  #page!: Page
  #isStopped = false

  constructor(url: string, trial: Trial) {
    this.#trial = trial
    this.#url = url
  }

  async start({ browser, ends }: Stage): Promise<void> {
    ends.push(() => this.#stop().catch(() => {}))
    const receiver = createServer(async (request, response) => {
      const event = (await json(request).catch(() => undefined)) as { type: string; data: Ticket } | undefined
      if (event?.type.startsWith('ticket')) {
        this.posts++
        this.#received.set(request.headers['webhook-id'], `${event.type} ${event.data.id}`)
      }
      response.end()
    })
    await once(receiver.listen(0, '127.0.0.1'), 'listening')
    ends.push(() => receiver.close())

    for (let n = 0; n < USERS; n++) {
      const page = await newDevice(browser, this.#url)
      await page.goto('/')
      await enter(page, 'Sign up', `user-${n}`)
      const team = await createTeam(page, `Team ${n}`)
      const { name, value } = (await page.context().cookies())[0]!
      const session = await (await page.request.get('/api/auth/get-session')).json()
      const user = { id: session.user.id, cookie: `${name}=${value}`, team, tickets: [] }
      this.users.push(user)
      await this.#call(
        user,
        `Team/${team}/setWebhook`,
        `http://127.0.0.1:${(receiver.address() as AddressInfo).port}`,
      )
      if (n === 0) this.#page = page
      else await page.close()
    }
    for (const user of this.users) {
      const { invitation } = await this.#read(user, `Team/${user.team}/view`)
      const mate = this.#mateOf(user)
      await this.#call(mate, `Person/${mate.id}/join`, user.team, invitation)
    }
    this.#page.on('load', () => this.wrong.push('the page was reloaded'))
    this.#page.on('pageerror', (error) => this.wrong.push(`the page threw ${error}`))
    this.running = Promise.all(
      this.users.map(async (user) => {
        while (!this.#isStopped) {
          await this.#inTurn(user, () => this.#step(user))
          await sleep(randomInt(this.#trial.pace * 4))
        }
      }),
    )
  }

  /** Requests count for this phase from its event until the calm after it is over. */
  async phase(name: string, event: () => Promise<unknown>): Promise<void> {
    this.#trial.say(name)
    this.phases.push({ name, ms: [], repeats: [] })
    await Promise.race([event().then(() => sleep(this.#trial.seconds * 1000)), this.running])
  }

  async finish(lists: { withNewIndex: boolean }): Promise<void> {
    await this.#stop()
    await this.compare(lists)
    await this.#compareBrowser()
    await this.#compareWebhooks()
  }

  figures(): Record<string, unknown> {
    const ofPhases = this.phases.map(({ name, ms, repeats }) => {
      const p99 = round(ms.toSorted((a, b) => a - b)[Math.floor(ms.length * 0.99)] ?? 0)
      return [`${name}, ms`, { ...spread(ms), p99, repeats }]
    })
    return {
      wrong: this.wrong.slice(0, 10),
      requests: this.phases.reduce((sum, { ms }) => sum + ms.length, 0),
      writes: this.writes,
      sentTwice: this.sentTwice,
      tickets: this.users.reduce((sum, { tickets }) => sum + tickets.length, 0),
      webhooks: { events: this.events.length, posts: this.posts },
      'browser behind, ms': spread(this.lags),
      ...Object.fromEntries(ofPhases),
    }
  }

  async #stop(): Promise<void> {
    this.#isStopped = true
    await this.running
  }

  /** Every list, count and ticket. The other users go on meanwhile. */
  async compare({ withNewIndex }: { withNewIndex: boolean }): Promise<void> {
    for (const user of this.users)
      await this.#inTurn(user, async () => {
        for (const status of STATUSES) await this.#compareList(user, status)
        for (const priority of withNewIndex ? PRIORITIES : []) await this.#compareNewList(user, priority)
        const [, ...lines] = (await this.#request(user, '/export')).trim().split('\n')
        const exported = lines
          .map((line) => JSON.parse(line).ticket)
          .filter((ticket) => ticket?.id.startsWith(user.team))
          .map(({ id, title, priority, status, comments }) => ({
            id,
            title,
            priority,
            status,
            comments: comments.map(({ text }: { text: string }) => text),
          }))
        this.#expect(
          'an export',
          exported,
          user.tickets.toSorted((a, b) => (a.id < b.id ? -1 : 1)),
        )
      })
  }

  /** Turns all pages of both lists. */
  async #compareBrowser(): Promise<void> {
    for (const status of STATUSES) {
      await this.#page.locator('nav button', { hasText: status }).click()
      for (let from = 0; from < having(this.users[0]!, 'status', status).length; from += 10) {
        if (from > 0) await this.#page.getByRole('button', { name: 'Older' }).click()
        await this.#shown(status, from)
      }
    }
  }

  async #compareWebhooks(): Promise<void> {
    await until('all webhooks', () => this.#received.size >= this.events.length)
    this.#expect('the webhooks', [...this.#received.values()].sort(), this.events.toSorted())
  }

  async #step(user: User): Promise<void> {
    const hasBrowser = user === this.users[0]
    const ticket = user.tickets[randomInt(user.tickets.length || 1)]
    const dice = randomInt(20)
    if (ticket === undefined || dice < 4) await this.#open(user, hasBrowser)
    else if (dice < 7) {
      const status = ticket.status === 'open' ? 'closed' : 'open'
      await this.#call(user, `Ticket/${ticket.id}/setStatus`, status)
      ticket.status = status
      user.tickets = [ticket, ...user.tickets.filter((other) => other !== ticket)]
      this.events.push(`ticket.${status === 'open' ? 'reopened' : 'closed'} ${ticket.id}`)
    } else if (dice < 15) {
      const text = randomUUID()
      await this.#call(this.#mateOf(user), `Ticket/${ticket.id}/comment`, text)
      ticket.comments.push(text)
    } else if (dice < 19) return this.#compareList(user, ticket.status)
    else {
      const scripts = (await this.#request(user, '/')).match(/\/_next\/static\/[^"\\]+\.js/g)!
      return void (await this.#request(user, scripts.at(-1)!))
    }
    this.writes++
    if (hasBrowser) this.lags.push(await this.#shown('open', 0))
  }

  async #open(user: User, byBrowser: boolean): Promise<void> {
    const [title, priority] = [`Ticket ${user.tickets.length}`, PRIORITIES[randomInt(3)]!]
    const id = `${user.team}_${user.tickets.length + 1}`
    if (byBrowser) await addTicket(this.#page, title, priority)
    else await this.#call(user, `Team/${user.team}/openTicket`, title, priority)
    user.tickets.unshift({ id, title, priority, status: 'open', comments: [] })
    this.events.push(`ticket.opened ${id}`)
  }

  /** Waits until the browser shows what the ledger has. Resolves with the milliseconds. */
  async #shown(status: string, from: number): Promise<number> {
    const began = performance.now()
    const user = this.users[0]!
    const titles = having(user, 'status', status)
      .slice(from, from + 10)
      .map(({ title }) => title)
    const counts = STATUSES.map((each) => having(user, 'status', each).length).join()
    await until(`the browser to show ${titles}`, async () =>
      isDeepStrictEqual(await listOf(this.#page), { titles, counts }),
    )
    return performance.now() - began
  }

  async #compareList(user: User, status: string): Promise<void> {
    const expected = having(user, 'status', status).map(({ id }) => id)
    const ids: string[] = []
    let after: string | undefined
    do {
      const page = await this.#read(user, `Team/${user.team}/tickets`, status, after)
      this.#expect(`the count of ${status} tickets`, page[status], expected.length)
      ids.push(...page.tickets.map(({ id }: Ticket) => id))
      after = page.next
    } while (after)
    this.#expect(`the list of ${status} tickets`, ids, expected)
  }

  async #compareNewList(user: User, priority: string): Promise<void> {
    const expected = having(user, 'priority', priority).map(({ id }) => id)
    const ids: string[] = []
    let after: string | undefined
    do {
      const { rows, next } = await this.#read(user, 'lists/byPriority/page', { limit: 100, after }, priority)
      ids.push(...rows.map(({ name }: { name: string }) => name))
      after = next
    } while (after)
    this.#expect(`the list of ${priority} tickets`, ids, expected)
    const count = await this.#read(user, 'lists/byPriority/count', priority)
    this.#expect(`the count of ${priority} tickets`, count, expected.length)
  }

  #mateOf(user: User): User {
    return this.users[(this.users.indexOf(user) + 1) % USERS]!
  }

  async #read(user: User, path: string, ...args: unknown[]) {
    return JSON.parse(
      await this.#request(user, `/mesh/${path}?args=${encodeURIComponent(JSON.stringify(args))}`),
    )
  }

  #expect(what: string, found: unknown, expected: unknown): void {
    if (!isDeepStrictEqual(found, expected))
      this.wrong.push(
        `${this.phases.at(-1)?.name}: ${what} is ${JSON.stringify(found)}, not ${JSON.stringify(expected)}`,
      )
  }

  #inTurn(user: User, work: () => Promise<void>): Promise<void> {
    const done = (this.#turns.get(user) ?? Promise.resolve()).then(work)
    this.#turns.set(user, done)
    return done
  }

  #call(user: User, path: string, ...args: unknown[]): Promise<string> {
    return this.#request(user, `/mesh/${path}`, JSON.stringify(args))
  }

  /** Repeats it with the same key, as the guide to the gateway says. Its time includes the repeats. */
  async #request({ cookie }: User, path: string, body?: string): Promise<string> {
    const phase = this.phases.at(-1)
    const began = performance.now()
    // Some connections last, and new ones are made all the time.
    const headers = { cookie, ...(randomInt(4) === 0 && { connection: 'close' }) }
    const init =
      body === undefined
        ? { headers }
        : { method: 'POST', body, headers: { ...headers, 'idempotency-key': randomUUID() } }
    // Few writes are under way at the moment of a kill. So some more answers are ignored, as if they were lost.
    let losesAnswer = body !== undefined && randomInt(10) === 0
    for (;;) {
      // node:cluster leaves a connection open for ever if the worker to which it is passing it gets killed.
      const signal = AbortSignal.timeout(PATIENCE_MS / 3)
      const { status, text } = await fetch(this.#url + path, { ...init, signal, redirect: 'manual' })
        .then(async (response) => ({ status: response.status, text: await response.text() }))
        .catch((error) => ({ status: 0, text: JSON.stringify({ code: error.cause?.code ?? error.name }) }))
      if (status >= 200 && status < 300) {
        if (losesAnswer) {
          losesAnswer = false
          this.sentTwice++
          continue
        }
        phase?.ms.push(performance.now() - began)
        return text
      }
      if (![0, 429, 502, 503, 504].includes(status) || performance.now() - began > PATIENCE_MS)
        throw new Error(`${path} gave ${status}: ${text}`)
      phase?.repeats.push(`${status} ${text.match(/"code":"(\w+)"/)?.[1] ?? ''}`.trim())
      await sleep(200)
    }
  }
}

const having = (user: User, field: keyof Ticket, value: string): Ticket[] =>
  user.tickets.filter((ticket) => ticket[field] === value)
