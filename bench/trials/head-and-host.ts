// Kills the head and the host of an actor at the same moment, again and again on one mesh. Both return in between.

import { createTestnet, type Testnet } from '../../testnet/testnet.ts'
import { headIn, hostIn, survivesHeadAndOther } from '../../testnet/view.ts'
import { addToAll, mistakes, NAMES, type Outcome, round, spread, type Trial } from './trial.ts'

interface Round {
  /** Time until the mesh could survive the loss of both, with enough copies of registry and journals. */
  readonly readyMs: number
  /** Time from the kill until the first survivor declared one of them dead. */
  readonly detectedMs: number
  /** Time from the kill until the host's actor, and until every actor, had acknowledged its next call. */
  readonly answeredMs: number
  readonly allAnsweredMs: number
  readonly error?: string
}

export async function headAndHost({ times, peers, say, teardown }: Trial): Promise<Outcome> {
  let onLost = (): void => {}
  const net = await createTestnet(peers, {
    teardown,
    onEvent: (_, { event }) => {
      if (event === 'peer:lost') onLost()
    },
  })
  const tokens: string[] = []
  const rounds: Round[] = []
  for (let i = 0; i < times; i += 1) {
    const done = await killBoth(net, tokens, `round-${i}`, (listener) => {
      onLost = listener
    })
    rounds.push(done)
    say(
      done.error === undefined
        ? `${i + 1}/${times}: detected ${done.detectedMs} ms, answered ${done.answeredMs} ms, all ${done.allAnsweredMs} ms (ready after ${done.readyMs} ms)`
        : `${i + 1}/${times}: FAILED: ${done.error}`,
    )
    if (done.error !== undefined) break
  }
  const good = rounds.filter(({ error }) => error === undefined)
  return {
    ok: good.length === times,
    times,
    recovered: good.length,
    readyMs: spread(good.map(({ readyMs }) => readyMs)),
    detectedMs: spread(good.map(({ detectedMs }) => detectedMs)),
    answeredMs: spread(good.map(({ answeredMs }) => answeredMs)),
    allAnsweredMs: spread(good.map(({ allAnsweredMs }) => allAnsweredMs)),
    errors: rounds.flatMap(({ error }) => error ?? []),
  }
}

async function killBoth(
  net: Testnet,
  tokens: string[],
  token: string,
  listen: (onLost: () => void) => void,
): Promise<Round> {
  const since = performance.now()
  const metrics = { readyMs: 0, detectedMs: 0, answeredMs: 0, allAnsweredMs: 0 }
  try {
    tokens.push(`${token}-before`)
    await addToAll(net, `${token}-before`)
    const views = await net.waitUntil('host and head may be lost together', survivesHeadAndOther, 60_000)
    metrics.readyMs = round(performance.now() - since)
    const head = headIn(views)!
    const name = NAMES.find((each) => (hostIn(views, 'Ledger', each) ?? head) !== head)
    if (name === undefined) throw new Error('the head hosts every actor')
    const host = hostIn(views, 'Ledger', name)!

    const others = NAMES.filter((each) => each !== name)

    const killedAt = performance.now()
    const after = (): number => round(performance.now() - killedAt)
    listen(() => {
      metrics.detectedMs ||= after()
    })
    await Promise.all([net.kill(head), net.kill(host)])
    tokens.push(`${token}-after`)
    await Promise.all([
      addToAll(net, `${token}-after`, [name]).then(() => {
        metrics.answeredMs = after()
      }),
      addToAll(net, `${token}-after`, others),
    ])
    metrics.allAnsweredMs = after()
    await Promise.all([net.start(head), net.start(host)])
    await net.settled(60_000)
    const wrong = await mistakes(net, tokens)
    if (wrong.length > 0) throw new Error(wrong.join('\n'))
    return metrics
  } catch (error) {
    const views = await net.waitUntil('', () => false, 0).catch((dump: Error) => dump.message)
    return { ...metrics, error: `${(error as Error).message}\n${views}` }
  }
}
