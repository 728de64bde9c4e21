// What is asked of a deployment, whichever engine runs it.

import { strict as assert } from 'node:assert'
import { randomUUID } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { EXIT } from '../../cli/helpers/exit-codes.ts'
import { PRESENT } from '../releases/installed.ts'
import { BROKEN, NEW, NEW_TEXT } from './images.ts'
import { type Machine, until } from './lab.ts'
import type { Experience, Tally } from './visitors.ts'

/** The load begins this long before an action, and ends this long after it. */
const MARGIN_MS = 5000
/** Longer than the proxy and the mesh need to give a machine up. */
export const OUTAGE_MS = 20_000

/** The longest call of our client during a fault. A peer counts as lost after two to three seconds. */
const FAILOVER_MS = 5000

export const report = (line: string): void => void process.stdout.write(`${line}\n`)

/** A file of docs/operating, as the release in the folder `code` has it. */
export const shipped = (file: string, code = PRESENT): string =>
  readFileSync(join(code, 'docs/operating', file), 'utf8')

/** Runs `mesh` beside a peer. */
export type MeshCommand = (args: string) => Promise<string>

/** `second` says how long the load has been running, as the report of a failed request does. */
type Action = (second: () => number) => Promise<unknown>

/** An app, as its visitors reach it from the operator's machine. */
export class Site {
  readonly #operator: Machine
  readonly #origin: string
  readonly #clientReleases: readonly string[]

  constructor(operator: Machine, origin: string, clientReleases: readonly string[] = [PRESENT]) {
    this.#operator = operator
    this.#origin = origin
    this.#clientReleases = clientReleases
  }

  /** The same app, for visitors whose pages have the clients of the releases in these folders. */
  withClientsOf(releases: readonly string[]): Site {
    return new Site(this.#operator, this.#origin, releases)
  }

  #get(path: string): Promise<string> {
    return this.#operator.run(`curl --silent --show-error --fail --max-time 10 ${this.#origin}${path}`)
  }

  /** Also leaves a stored state, for `mesh check`. */
  async untilServed(): Promise<void> {
    await until('the app takes a note', () => this.#get(`/mesh/Board/ideas/add --data '["A game"]'`))
  }

  async expectNewRelease(): Promise<void> {
    const script = /src="(.+?)"/.exec(await this.#get('/'))![1]!
    assert((await this.#get(script)).includes(NEW_TEXT), 'the page is still the old one')
    assert((await this.#get('/mesh/Board/ideas/view')).includes(NEW_TEXT), 'the class is still the old one')
  }

  /** An action of the operator, which no visitor may notice. */
  planned(title: string, action: Action): Promise<void> {
    return this.#underLoad(title, action, ({ plain }) => plain.failures.length === 0)
  }

  /** A fault, which may fail the plain requests that it meets. Our client only takes longer. */
  unplanned(title: string, action: Action): Promise<void> {
    return this.#underLoad(title, action, ({ client }) => client.longest.ms < FAILOVER_MS)
  }

  /** A bad tally fails the command only at its end, since the later steps are still worth seeing. */
  async #underLoad(title: string, action: Action, accepts: (tally: Tally) => boolean) {
    const stopFile = randomUUID()
    const start = Date.now()
    const second = (): number => Math.round((Date.now() - start) / 1000)
    const [printed] = await Promise.all([
      this.#operator.run(
        `${process.execPath} ${import.meta.dirname}/visitors.ts ${this.#origin} ${stopFile} ${this.#clientReleases.join(' ')}`,
      ),
      sleep(MARGIN_MS)
        .then(() => action(second))
        .then(() => sleep(MARGIN_MS))
        .finally(() => this.#operator.write(stopFile, '')),
    ])
    const tally: Tally = JSON.parse(printed)
    const { plain, client, lost, doubled } = tally
    const isOk = lost === 0 && doubled === 0 && client.failures.length === 0 && accepts(tally)
    if (!isOk) process.exitCode = 1
    report(`${isOk ? 'ok    ' : 'FAILED'} ${title}, in ${second()} s: ${lost} calls lost, ${doubled} doubled`)
    reportExperience('our client', client)
    reportExperience('plain HTTP', plain)
  }
}

function reportExperience(who: string, { requests, failures, longest }: Experience): void {
  report(
    `       ${who}: ${failures.length} of ${requests} failed. The longest took ${longest.ms} ms, in second ${longest.second}`,
  )
  for (const [why, alike] of Map.groupBy(failures, ({ why }) => why))
    report(`         ${alike.length} in seconds ${[...new Set(alike.map(({ second }) => second))]}: ${why}`)
}

/** `printed` reads the output of `mesh dash`, whose address must work on `machine`. */
export async function expectDashboard(machine: Machine, printed: () => string): Promise<void> {
  let url: string | undefined
  await until('the dashboard answers', async () => {
    url = /http:\/\/127\S+/.exec(printed())?.[0]
    assert(url, printed())
    await machine.run(`curl --fail ${url}`)
  })
  await machine.run(`curl --fail ${url}lib/preact.js`)
  assert.match(await machine.run(`curl --fail ${url}v1/status`), /meshId/)
  report('ok     the dashboard opens')
}

/** `check` runs `mesh check` with an image. */
export async function expectReleaseCheck(check: (image: string) => Promise<string>): Promise<void> {
  await assert.rejects(check(BROKEN), { code: EXIT.unfit, message: /a broken migration/ })
  assert.match(await check(NEW), /Tried [1-9]/)
  report('ok     "mesh check" refuses a broken image, and accepts the new one')
}

/** For `OUTAGE_MS`, the containers of `machine` reach no other peer, but still get requests. */
export async function cutOffFromPeers(machine: Machine): Promise<void> {
  const rules = (verb: string): string =>
    ['--sport', '--dport']
      .map((side) => `iptables -t raw ${verb} PREROUTING -p tcp ${side} 4001 -j DROP`)
      .join('\n')
  await machine.run(rules('--append'))
  await sleep(OUTAGE_MS)
  await machine.run(rules('--delete'))
}

/** A lost machine must leave no warning behind once it is replaced. */
export async function untilWhole(mesh: MeshCommand): Promise<void> {
  await mesh('wait --for members=3,replicas-ok --timeout 5m')
  await until('no warning is left', async () => {
    const { warnings } = JSON.parse(await mesh('status --json'))
    assert.deepEqual(warnings, [])
  })
}
