// Directed scenarios of many sends to one target, which are on their way together [sends-in-order],
// [send-names-predecessor].

import { expect, test } from 'vitest'
import type { PeerId } from '../mesh/ids.ts'
import { isQuarantined } from '../mesh/registry/poison-checks.ts'
import { outboxFor } from '../node/kernel/call/target.ts'
import type { CallFrame } from '../node/kernel/messages/frames.ts'
import { MAX_SEND_BYTES, MAX_UNDER_WAY_BYTES } from '../node/kernel/task-queue/limits.ts'
import { seededRandom } from '../testnet/random.ts'
import type { SentFrame } from './actor-mesh.ts'
import { meshOf } from './actor-stage.ts'
import { Ledger as PlainLedger, WideLedger } from './ledger.ts'

const tokensUpTo = (count: number): string[] => Array.from({ length: count }, (_, index) => `s${index}`)

const deliveryIn = ({ frame }: SentFrame): CallFrame | undefined =>
  frame.kind === 'call' && frame.id.caller.startsWith('actor:') && frame.id.path === '' ? frame : undefined

/** `a` sends to `b` on another peer. `onRun` is called in the target's method, which waits for it. */
async function stage(
  onRun: (token: string, peer: PeerId) => Promise<void> | void = () => {},
  isUnfinalized = false,
) {
  const runs: string[] = []
  class Ledger extends PlainLedger {
    static override readonly options = {
      ...PlainLedger.options,
      methods: { ...PlainLedger.options.methods, all: { read: true }, peek: { read: true } },
    }
    async postAll(tokens: readonly string[], bytes = 0): Promise<void> {
      const { send } = this.context.actor('Ledger', 'b')
      for (const token of tokens)
        await send[token === 'peek' ? 'peek' : 'take']!(token, new Uint8Array(bytes))
    }
    take(token: string): Promise<void> | void {
      runs.push(token)
      this.add(token)
      return onRun(token, this.context.peer as PeerId)
    }
    peek(): void {
      runs.push(`peek at ${this.state.tokens.at(-1)}`)
    }
  }
  const at = await meshOf(5, { types: { Ledger, WideLedger }, isUnfinalized })
  const [caller, one, two] = at.ids as [PeerId, PeerId, PeerId]
  await at.place('a', one, 'a')
  await at.place('b', two, 'b')
  const post = (tokens: readonly string[], bytes = 0) => at.call(caller, 'a', 'postAll', tokens, bytes)
  /** The tokens of the target when all is delivered. Peers that have ended are started again meanwhile. */
  const arrived = async (): Promise<readonly string[]> => {
    const isSent = (): boolean => at.live.every(({ id }) => at.runtimes.get(id)!.host.taskQueue.sends === 0)
    for (let seconds = 0; seconds < 120; seconds++) {
      await at.mesh.clock.run(1000)
      for (const id of at.ids) if (!at.mesh.peers.has(id)) await at.mesh.start(id)
      await at.tokens(caller, 'a') // so its task queue is in memory
      if (isSent()) return (await at.tokens(caller, 'b')).slice(1)
    }
    throw new Error('sends are left after two minutes')
  }
  return { at, caller, runs, post, arrived }
}

test.each([
  ['one call', 1],
  ['many calls', 200],
])('the sends of %s share their round trips', async (_, calls) => {
  const { at, runs, post, arrived } = await stage()
  const tokens = tokensUpTo(600)
  const began = at.mesh.clock.now
  await post(['first'])
  await at.mesh.until('one has arrived', () => runs.length === 1)
  const oneMs = at.mesh.clock.now - began
  const each = tokens.length / calls
  for (let call = 0; call < calls; call++)
    void at.send(at.ids[0]!, 'a', 'postAll', [tokens.slice(call * each, (call + 1) * each)])
  await at.mesh.until('all have arrived', () => runs.length > tokens.length, 30 * oneMs)
  expect(await arrived()).toEqual(['first', ...tokens])
  expect(runs).toEqual(['first', ...tokens])
})

test('[send-names-predecessor]: sends that are lost, late or repeated take effect once and in order', async () => {
  const { at, post, arrived } = await stage()
  const random = seededRandom(1)
  at.onFrame = (sent) => {
    const draw = deliveryIn(sent) === undefined ? 1 : random()
    if (draw > 0.02 && draw < 0.15) at.mesh.clock.set(random() * 100, () => at.repeat(sent, sent.to))
    return draw > 0.08
  }
  await post(tokensUpTo(150))
  expect(await arrived()).toEqual(tokensUpTo(150))
  expect(at.failed).toEqual([])
})

/** Makes sends of the app to `b` without waiting in between, on a peer that does not host their outbox. */
async function postUnawaited(
  { at }: Awaited<ReturnType<typeof stage>>,
  all: readonly (readonly unknown[])[],
) {
  const send = (peer: PeerId, args: readonly unknown[]): Promise<void> => {
    const runtime = at.runtimes.get(peer)!
    return runtime.client.send(runtime.target('Ledger', 'b'), 'take', args)
  }
  const first = at.ids[0]!
  await at.mesh.await(send(first, ['first']))
  const outbox = outboxFor(at.runtimes.get(first)!.target('Ledger', 'b')).key
  const peer = at.ids.find((id) => at.runtimes.get(id)!.host.awake(outbox) === undefined)!
  const outcomes = await at.mesh.await(Promise.allSettled(all.map((args) => send(peer, args))))
  return outcomes.map(({ status }) => status)
}

const isPost = ({ frame }: SentFrame): boolean => frame.kind === 'call' && frame.method === 'post'

test('[post-names-predecessor]: unawaited sends of the app are stored in order, although frames are lost', async () => {
  const staged = await stage()
  let posts = 0
  staged.at.onFrame = (sent) => !isPost(sent) || ![5, 30, 70].includes(++posts)
  const tokens = tokensUpTo(50)
  const all = tokens.map((token) => [token])
  expect(new Set(await postUnawaited(staged, all))).toEqual(new Set(['fulfilled']))
  expect(await staged.arrived()).toEqual(['first', ...tokens])
})

test('[post-names-predecessor]: a send for which the outbox has no room costs the others no further frame', async () => {
  const staged = await stage()
  let smallPosts = 0
  staged.at.onFrame = (sent) => {
    if (isPost(sent) && (sent.frame as CallFrame).args.length < 1000) smallPosts++
    return true
  }
  const all = [['s0'], ['large', new Uint8Array(MAX_SEND_BYTES + 1)], ['s1'], ['s2']]
  expect(await postUnawaited(staged, all)).toEqual(['fulfilled', 'rejected', 'fulfilled', 'fulfilled'])
  expect(await staged.arrived()).toEqual(['first', 's0', 's1', 's2'])
  expect(smallPosts).toBeLessThanOrEqual(4)
})

test('[work-keeps-its-version]: at mesh version 2, later sends of the app pass one that has thrown', async () => {
  let hasThrown = false
  const staged = await stage((token) => {
    if (token !== 's0' || hasThrown) return
    hasThrown = true
    throw new Error('no')
  }, true)
  await postUnawaited(staged, [['s0'], ['s1']])
  expect(await staged.arrived()).toEqual(['first', 's1', 's0'])
})

test('[send-names-predecessor]: no send overtakes one that throws, until that has succeeded or is a dead letter', async () => {
  const { at, caller, runs, post, arrived } = await stage((token) => {
    if (token === 's40' || (token === 's20' && !runs.slice(0, -1).includes(token))) throw new Error('no')
  })
  const tokens = tokensUpTo(60)
  await post(tokens)
  expect(await arrived()).toEqual(tokens.filter((token) => token !== 's40'))
  expect(runs).toEqual(
    tokens.flatMap((token) => (token === 's20' || token === 's40' ? [token, token] : token)),
  )
  expect(at.failed.map(({ willRetry }) => willRetry)).toEqual([true, true, false])
  const letters = await at.mesh.await(at.runtimes.get(caller)!.deadLetters.list())
  expect(letters.map(({ args }) => args[0])).toEqual(['s40'])
})

test('[send-names-predecessor]: a send of a read-only method does not run beside those before it', async () => {
  const { at, runs, post, arrived } = await stage(
    () => new Promise((resolve) => at.mesh.clock.set(5, resolve)),
  )
  await post([...tokensUpTo(20), 'peek', 'last'])
  await arrived()
  expect(runs).toEqual([...tokensUpTo(20), 'peek at s19', 'last'])
})

test.each([
  ['a', 'dies'],
  ['b', 'dies'],
  ['a', 'gives it away'],
  ['b', 'gives it away'],
])('the host of %s %s in the middle of many sends', async (name, what) => {
  const { at, runs, post, arrived } = await stage()
  await post(tokensUpTo(300))
  await at.mesh.until('many are under way', () => runs.length > 40)
  expect(runs.length).toBeLessThan(300)
  if (what === 'dies') at.mesh.kill(at.owner(name))
  else await at.move(name, at.ids[3]!)
  expect(await arrived()).toEqual(tokensUpTo(300))
  expect(at.failed).toEqual([])
})

test('a send that ends its hosts is quarantined alone, and ends no more of them because it had company', async () => {
  let isRepaired = false
  let ended = 0
  const { at, post, arrived } = await stage((token, peer) => {
    if (token !== 's20' || isRepaired) return
    ended++
    at.mesh.kill(peer)
  })
  // The send before it is late at the next owner, so it comes there out of turn.
  let deadly = 0
  at.onFrame = (sent) => {
    const frame = deliveryIn(sent)
    deadly ||= (frame?.id.n ?? -20) + 20
    if (frame?.id.n !== deadly - 1 || frame.after === undefined || ended === 0) return true
    at.mesh.clock.set(200, () => at.repeat(sent, sent.to))
    return false
  }
  await post(tokensUpTo(40))
  for (let seconds = 0; seconds < 15; seconds++) {
    await at.mesh.clock.run(1000)
    for (const id of at.ids) if (!at.mesh.peers.has(id)) await at.mesh.start(id)
  }
  expect(at.entry('b')!.poisonChecks!.filter(isQuarantined)).toHaveLength(1)
  isRepaired = true
  expect([await arrived(), at.failed, ended]).toEqual([tokensUpTo(40), [], 3])
})

test('when the target is deleted, each send runs once and in its order, or leaves a stub', async () => {
  const { at, caller, runs, post } = await stage(
    () => new Promise((resolve) => at.mesh.clock.set(5, resolve)),
  )
  await post(tokensUpTo(80))
  await at.mesh.until('many are under way', () => runs.length > 20)
  const runtime = at.runtimes.get(caller)!
  await at.mesh.await(runtime.delete('Ledger', 'b'))
  await at.mesh.clock.run(10_000)
  const letters = await at.mesh.await(runtime.deadLetters.list())
  expect([runs, await at.exists('b')]).toEqual([tokensUpTo(runs.length), false])
  expect(runs.length).toBeLessThan(80)
  expect(letters.map(({ code }) => code)).toEqual(Array(80 - runs.length).fill('ERASED'))
})

test.each([
  ['have large arguments', MAX_UNDER_WAY_BYTES / 2 + 1, 0],
  ['go to a slow method', 0, 600],
])('sends that %s leave one at a time', { tags: 'night' }, async (_, bytes, ms) => {
  const { at, post, arrived } = await stage(() => new Promise((resolve) => at.mesh.clock.set(ms, resolve)))
  let followers = 0
  at.onFrame = (sent) => {
    if (deliveryIn(sent)?.after !== undefined) followers++
    return true
  }
  await post(tokensUpTo(5), bytes)
  expect(await arrived()).toEqual(tokensUpTo(5))
  expect(followers).toBe(0)
})
