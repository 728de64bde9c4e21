// `mesh top`: which methods are slow or fail, which actors are stuck, how busy the peers are.

import { setTimeout as sleep } from 'node:timers/promises'
import type { CommandSpec, CommonOptions, Run } from './helpers/command.ts'
import { parseNames } from './helpers/parse.ts'
import { peerNames } from './helpers/peers.ts'
import { ORDERS, type Order, type Sample, topText } from './helpers/top-text.ts'

/** The refresh interval. */
const EVERY_MS = 2000
/** Rates need two samples: the first screen comes after this time. */
const FIRST_MS = 1000

interface Options extends CommonOptions {
  readonly sort: Order
  readonly once: boolean
  readonly all: boolean
}

export const topCommand: CommandSpec = {
  usage: 'top',
  summary: 'Show slow methods, stuck actors and busy peers, live.',
  options: (command) => {
    command
      .option('--sort <by>', `order of the methods: ${ORDERS.join(', ')}`, parseOrder, 'time')
      .option('--all', 'every method and actor, not only the first', false)
      .option('--once', 'print one picture and end, as without a terminal', false)
  },
  async run(run) {
    const { once, json } = run.options<Options>()
    let before = await sample(run)
    await sleep(FIRST_MS)
    if (json || once || !run.io.isTty) {
      const now = await sample(run)
      const text = await pictureOf(run, now, before)
      run.print(now.peers, () => text)
      return undefined
    }
    const over = new AbortController()
    const ignore = run.io.onSignal(() => over.abort())
    while (!over.signal.aborted) {
      const now = await sample(run)
      const picture = await pictureOf(run, now, before)
      run.io.steer(CLEAR)
      run.io.out(`${picture}\nCtrl-C ends this\n`)
      before = now
      await sleep(EVERY_MS, undefined, { signal: over.signal }).catch(() => {}) // Ctrl-C
    }
    ignore()
    return undefined
  },
}

async function sample(run: Run): Promise<Sample> {
  const peers = await run.services.control(run.options().dataDir).send('GET /v1/metrics')
  return { at: performance.now(), peers }
}

async function pictureOf(run: Run, now: Sample, before: Sample): Promise<string> {
  const { sort: order, all: isWhole } = run.options<Options>()
  const nameOf = await peerNames(
    run,
    now.peers.map(({ peer }) => peer),
  )
  const { archive } = await run.services.control(run.options().dataDir).send('GET /v1/status')
  return topText(now, before, { order, nameOf, isWhole, archive })
}

const parseOrder = (text: string): Order => parseNames(text, '--sort', ORDERS)[0]!

/** Clears the screen, and begins at its top. */
const CLEAR = '\u001b[H\u001b[2J'
