// The demo: a mesh under a steady load of durable calls loses its busiest host, then its head, and gets both back. It
// shows that every acknowledged call was applied exactly once.

import { setTimeout as sleep } from 'node:timers/promises'
import { createTestnet, type Testnet } from '../testnet.ts'
import { answering, glimpse, groupOf, headIn, isWhole, type PeerGlimpse, type PeerView } from '../view.ts'
import { type Comparison, DemoTally, type Kill } from './tally.ts'

export interface DemoOptions {
  /** At least 4: two are killed, and copies need a majority. Default 5. */
  readonly peers?: number
  /** Default 50. */
  readonly actors?: number
  /** Calls per second from all peers together. Default 250. */
  readonly rate?: number
  /** How long the load runs, without the time for recoveries. Default 8. */
  readonly seconds?: number
  readonly onProgress?: (progress: DemoProgress) => void
  readonly teardown?: (end: () => Promise<void>) => void
}

/** The state of the demo, reported several times a second. */
export interface DemoProgress {
  readonly phase: string
  readonly elapsedMs: number
  /** An estimate of the time until the end. */
  readonly leftMs: number
  readonly acknowledged: number
  /** Actors of the last kill that have not answered yet. */
  readonly waiting: number
  readonly peers: readonly PeerGlimpse[]
}

export interface DemoResult {
  readonly peers: number
  readonly actors: number
  readonly seconds: number
  readonly acknowledged: number
  /** Calls that ended with an error; none is expected. */
  readonly failed: number
  readonly comparison: Comparison
  readonly kills: readonly Kill[]
  /** All peers see each other again at the end, and every actor answered. */
  readonly reunited: boolean
  readonly ok: boolean
}

const CALL_TIMEOUT_MS = 30_000
const RECOVERY_MS = 30_000
const WHOLE_MS = 15_000
const PROGRESS_MS = 250
/** A view costs its peer as much as several calls. Frequent ones would slow down the recovery that they measure. */
const VIEWS_PAUSE_MS = 1000
const POLL_MS = 100
const READS_AT_ONCE = 10
/** Until a killed peer's copies are restored, mostly the wait for `replicaLostAfterMs`. */
const USUAL_RECOVERY_MS = 3_000
const KILLS = 2

export function runDemo(options: DemoOptions = {}): Promise<DemoResult> {
  return new Demo(options).run()
}

class Demo {
  readonly #options: DemoOptions
  readonly #size: number
  readonly #names: readonly string[]
  readonly #tally = new DemoTally()
  readonly #startedAt = performance.now()
  #net: Testnet | undefined
  #views: readonly PeerView[] = []
  #nextViewsAt = 0
  #phase = ''
  /** The usual duration of the steps that have not begun, and the usual end of the current one. */
  readonly #plan = { laterMs: 0, stepEndsAt: 0 }

  constructor(options: DemoOptions) {
    this.#options = options
    this.#size = options.peers ?? 5
    this.#names = Array.from(
      { length: options.actors ?? 50 },
      (_, i) => `ledger-${String(i + 1).padStart(2, '0')}`,
    )
  }

  async run(): Promise<DemoResult> {
    this.#plan.laterMs = 4 * this.#calmMs + KILLS * USUAL_RECOVERY_MS
    this.#enter(`starting ${this.#size} peers`)
    const ticking = setInterval(() => void this.#look(), PROGRESS_MS)
    try {
      this.#net = await this.#start()
      return await this.#play(this.#net)
    } finally {
      clearInterval(ticking)
      await this.#net?.close()
    }
  }

  get #calmMs(): number {
    return ((this.#options.seconds ?? 8) * 1000) / 4
  }

  #calm(): Promise<void> {
    this.#beginStep(this.#calmMs)
    return sleep(this.#calmMs)
  }

  #beginStep(usualMs: number): void {
    this.#plan.laterMs -= usualMs
    this.#plan.stepEndsAt = performance.now() + usualMs
  }

  #start(): Promise<Testnet> {
    return createTestnet(this.#size, {
      peer: (index) => {
        if (this.#net === undefined) this.#enter(`starting peer ${index + 1} of ${this.#size}`)
        return {}
      },
      ...(this.#options.teardown !== undefined && { teardown: this.#options.teardown }),
      onEvent: (index, { event, detail, at }) => {
        if (event === 'peer:lost') this.#tally.lostPeer(index, detail.peerId, at)
      },
      onLoad: (_, { acks, failures }) => {
        for (const ack of acks) this.#tally.ack(ack)
        for (const _failure of failures) this.#tally.fail()
      },
    })
  }

  async #play(net: Testnet): Promise<DemoResult> {
    const loadedAt = performance.now()
    this.#enter(`creating ${this.#names.length} actors`)
    await this.#forEach(this.#names, async (name, i) => {
      await net.call(i % this.#size, 'Ledger', name, 'tokens', [], CALL_TIMEOUT_MS)
    })
    for (const peer of net.peers) await this.#startLoad(net, peer.number)
    this.#enter('steady load')
    await this.#calm()
    await this.#killAndRecover(net, 'busiest host', busiestHost)
    await this.#calm()
    await this.#killAndRecover(net, 'head', headIn)
    await this.#calm()
    const reunited = await this.#bringBack(net)
    await this.#calm()
    this.#enter('ending the load')
    const running = net.peers.filter((peer) => peer.state.kind === 'running')
    await Promise.all(running.map(({ number }) => net.unload(number)))
    const seconds = (performance.now() - loadedAt) / 1000
    this.#enter('reading every actor')
    const ledgers = await this.#readAll(net)
    return this.#result(ledgers, reunited, seconds)
  }

  async #startLoad(net: Testnet, index: number): Promise<void> {
    await net.load(index, {
      type: 'Ledger',
      method: 'add',
      names: this.#names,
      perSecond: (this.#options.rate ?? 250) / this.#size,
      prefix: `p${index}.${net.peer(index).starts}`,
      timeoutMs: CALL_TIMEOUT_MS,
    })
  }

  async #killAndRecover(
    net: Testnet,
    what: string,
    choose: (views: readonly PeerView[]) => number | undefined,
  ): Promise<void> {
    this.#beginStep(USUAL_RECOVERY_MS)
    const views = await net.waitUntil(`the ${what} is known`, (all) => choose(all) !== undefined)
    const peer = choose(views) as number
    const { peerId } = net.peer(peer)
    const witness = answering(views).find((view) => view.number !== peer)
    if (peerId === undefined || witness === undefined) throw new Error('there is nobody to kill')
    const lost = this.#names.filter((name) => groupOf(witness.seen, 'Ledger', name)?.peer?.peerId === peerId)
    this.#enter(`kill -9 ${what} (peer-${peer}, ${lost.length} actors)`)
    const kill = this.#tally.killed({ what, peer, peerId, at: Date.now(), lost })
    await net.kill(peer)
    const answered = (): boolean => kill.answeredMs.size === lost.length && kill.detectedMs.size > 0
    if (!(await until(answered, RECOVERY_MS))) return
    this.#enter('every lost actor answers; replicas are being restored')
    let asked = witness.number
    const whole = async (): Promise<boolean> => {
      const seen = await net.status(asked).catch(() => undefined)
      if (seen?.status.isHead) return isWhole(seen)
      asked = net.peers.find((each) => each.peerId === seen?.status.head?.peerId)?.number ?? witness.number
      return false
    }
    if (await until(whole, WHOLE_MS)) kill.wholeMs = Date.now() - kill.at
    this.#enter('steady load')
  }

  async #bringBack(net: Testnet): Promise<boolean> {
    this.#enter('bringing both back, with their disks')
    await Promise.all(
      this.#tally.kills.map(async ({ peer }) => {
        await net.start(peer)
        await this.#startLoad(net, peer)
      }),
    )
    const reunited = await net.settled(RECOVERY_MS).then(
      () => true,
      () => false,
    )
    this.#enter(reunited ? 'all are back; steady load' : 'not all are back')
    return reunited
  }

  async #readAll(net: Testnet): Promise<ReadonlyMap<string, readonly string[]>> {
    const ledgers = new Map<string, readonly string[]>()
    await this.#forEach(this.#names, async (name, i) => {
      const tokens = await net
        .call(i % this.#size, 'Ledger', name, 'tokens', [], CALL_TIMEOUT_MS)
        .catch(() => undefined)
      if (tokens !== undefined) ledgers.set(name, tokens as readonly string[])
    })
    return ledgers
  }

  #result(ledgers: ReadonlyMap<string, readonly string[]>, reunited: boolean, seconds: number): DemoResult {
    const tally = this.#tally
    const comparison = tally.compare(ledgers)
    const ok =
      reunited &&
      ledgers.size === this.#names.length &&
      tally.acknowledged > 0 &&
      comparison.lost.length === 0 &&
      comparison.twice.length === 0 &&
      tally.kills.every((kill) => kill.answeredMs.size === kill.lost.length)
    return {
      peers: this.#size,
      actors: this.#names.length,
      seconds,
      acknowledged: tally.acknowledged,
      failed: tally.failed,
      comparison,
      kills: tally.kills,
      reunited,
      ok,
    }
  }

  async #forEach(names: readonly string[], work: (name: string, i: number) => Promise<void>): Promise<void> {
    const queue = names.entries()
    const lane = async (): Promise<void> => {
      for (const [i, name] of queue) await work(name, i)
    }
    await Promise.all(Array.from({ length: READS_AT_ONCE }, lane))
  }

  async #look(): Promise<void> {
    if (this.#options.onProgress === undefined) return
    if (this.#net !== undefined && performance.now() >= this.#nextViewsAt) {
      this.#nextViewsAt = Number.POSITIVE_INFINITY // Requests must not pile up at slow peers.
      this.#views = await this.#net.views()
      this.#nextViewsAt = performance.now() + VIEWS_PAUSE_MS
    }
    this.#reportProgress()
  }

  #enter(phase: string): void {
    this.#phase = phase
    this.#nextViewsAt = 0
    this.#reportProgress()
  }

  #reportProgress(): void {
    const last = this.#tally.kills.at(-1)
    this.#options.onProgress?.({
      phase: this.#phase,
      elapsedMs: performance.now() - this.#startedAt,
      leftMs: this.#plan.laterMs + Math.max(0, this.#plan.stepEndsAt - performance.now()),
      acknowledged: this.#tally.acknowledged,
      waiting: last === undefined ? 0 : last.lost.length - last.answeredMs.size,
      peers: this.#views.map(glimpse),
    })
  }
}

/** Never the head, which is killed next. */
function busiestHost(views: readonly PeerView[]): number | undefined {
  const head = headIn(views)
  if (head === undefined) return undefined
  const [busiest] = answering(views)
    .filter(({ number }) => number !== head)
    .sort((a, b) => b.seen.status.actorsHere - a.seen.status.actorsHere)
  return busiest?.number
}

async function until(holds: () => boolean | Promise<boolean>, timeoutMs: number): Promise<boolean> {
  const deadline = performance.now() + timeoutMs
  while (!(await holds())) {
    if (performance.now() > deadline) return false
    await sleep(POLL_MS)
  }
  return true
}
