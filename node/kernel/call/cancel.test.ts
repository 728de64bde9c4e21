import { afterEach, describe, expect, test } from 'vitest'
import { type KernelMesh, kernelMesh } from '../../../testnet/in-process/test-support/kernel-mesh.ts'
import { Actor } from '../../api/actor.ts'
import type { MeshError } from '../../api/errors.ts'
import type { ServiceFrame } from '../../ports/ports.ts'

interface Steps {
  steps: string[]
}

/** What each actor's methods have seen. Outside of the state, so that it survives a throw. */
const seen: string[] = []
const gates = new Map<string, PromiseWithResolvers<void>>()
const gate = (name: string): PromiseWithResolvers<void> => {
  const known = gates.get(name) ?? Promise.withResolvers<void>()
  gates.set(name, known)
  return known
}

let broken = false
let leaked: () => unknown = () => undefined

class Worker extends Actor<Steps> {
  override state: Steps = { steps: [] }
  constructor() {
    super()
    if (broken) throw new Error('not ready')
  }
  async step(name: string, wait = ''): Promise<number> {
    seen.push(`${this.context.name} begins ${name}`)
    if (wait !== '') await gate(wait).promise
    this.state.steps.push(name)
    return this.state.steps.length
  }
  /** Runs until its signal is aborted. */
  async heed(name: string): Promise<void> {
    const { signal } = this.context
    this.state.steps.push(name)
    seen.push(`${this.context.name} heeds`)
    await new Promise<void>((resolve) => signal.addEventListener('abort', () => resolve(), { once: true }))
    seen.push(`${this.context.name} is told`)
    signal.throwIfAborted()
  }
  async delegate(to: string, name: string): Promise<void> {
    const other = this.context.actor(Worker, to)
    await other.step(`durable ${name}`)
    try {
      await other.heed(name)
    } catch (error) {
      seen.push(`${this.context.name} caught ${(error as MeshError).code}`)
      throw error
    }
  }
  /** Abandons a call to another actor, and continues. */
  async impatient(to: string): Promise<string> {
    const giveUp = new AbortController()
    const answer = this.context.actor(Worker, to).with({ signal: giveUp.signal }).heed('for a moment')
    await Promise.resolve()
    await gate(`patience of ${this.context.peer}`).promise
    giveUp.abort()
    this.state.steps.push('gave up')
    return await answer.then(
      () => 'answered',
      (error: MeshError) => error.code,
    )
  }
  leak(): void {
    const { context } = this
    leaked = () => context.signal
  }
  read(): readonly string[] {
    return this.state.steps
  }
}

afterEach(() => {
  seen.length = 0
  gates.clear()
})

async function threePeers(seed = 1): Promise<KernelMesh> {
  const mesh = kernelMesh(seed)
  for (const name of ['a', 'b', 'c']) await mesh.add(name, [Worker])
  return mesh
}

const failure = async (call: Promise<unknown>): Promise<MeshError<'CALL_CANCELLED'>> => {
  const error: unknown = await call.then(
    (value) => new Error(`resolved with ${String(value)}`),
    (caught: unknown) => caught,
  )
  expect(error).toMatchObject({ name: 'MeshError', code: 'CALL_CANCELLED' })
  return error as MeshError<'CALL_CANCELLED'>
}

/** A peer that is not the host of `Worker/x`. */
const callerOf = (mesh: KernelMesh, actor = 'Worker/x'): string =>
  ['a', 'b', 'c'].find((name) => name !== mesh.hostOf(actor))!

/** Records every service frame that the peer sends from now on. */
function tap(mesh: KernelMesh, name: string): { readonly to: string; readonly frame: ServiceFrame }[] {
  const { peer } = mesh.node(name)
  const sent: { to: string; frame: ServiceFrame }[] = []
  const send = peer.sendService.bind(peer)
  peer.sendService = (to, frame) => {
    sent.push({ to, frame })
    return send(to, frame)
  }
  return sent
}
const kind = (frame: ServiceFrame): string => (frame.body as { readonly kind: string }).kind

describe('cancelled calls', () => {
  test('an aborted signal ends a call before anything is sent', async () => {
    const mesh = await threePeers()
    const { runtime } = mesh.node('a')
    const sent = tap(mesh, 'a')
    const error = await failure(
      runtime
        .ref(Worker, 'x')
        .with({ signal: AbortSignal.abort('no longer wanted') })
        .step('one'),
    )
    expect({ code: error.code, executed: error.executed, cause: error.cause }).toEqual({
      code: 'CALL_CANCELLED',
      executed: 'no',
      cause: 'no longer wanted',
    })
    expect(sent).toEqual([])
    // While the actor is being created, there is no host that could cancel anything.
    const early = new AbortController()
    const call = runtime.ref(Worker, 'x').with({ signal: early.signal }).step('two')
    early.abort()
    expect((await failure(call)).executed).toBe('no')
    await mesh.clock.run(1000)
    expect(await mesh.await(runtime.ref(Worker, 'x').read())).toEqual([])
    expect(runtime.client.pending).toBe(0)
  })

  test('[cancel-when-nobody-waits]: a call that waits in the mailbox is dropped there and never runs, and rejects at once', async () => {
    const mesh = await threePeers()
    const x = mesh.node('a').runtime.ref(Worker, 'x')
    await mesh.await(x.read())
    const from = mesh.node(callerOf(mesh)).runtime.ref(Worker, 'x')
    const running = from.step('first', 'first')
    const giveUp = new AbortController()
    const waiting = from.with({ signal: giveUp.signal }).step('second')
    const third = from.step('third')
    await mesh.clock.run(50)
    const before = mesh.clock.now
    giveUp.abort()
    expect((await failure(waiting)).executed).toBe('unknown')
    expect(mesh.clock.now).toBe(before)
    await mesh.clock.run(50)
    gate('first').resolve()
    expect(await mesh.await(Promise.all([running, third]))).toEqual([1, 2])
    expect(await mesh.await(x.read())).toEqual(['first', 'third'])
    expect(seen).not.toContain('x begins second')
  })

  test('a running call sees its signal aborted, and its throw undoes its change', async () => {
    const mesh = await threePeers()
    const x = mesh.node('a').runtime.ref(Worker, 'x')
    await mesh.await(x.step('before'))
    const giveUp = new AbortController()
    const call = failure(x.with({ signal: giveUp.signal }).heed('during'))
    await mesh.untilTrue(() => seen.includes('x heeds'))
    giveUp.abort()
    await mesh.await(call)
    expect(await mesh.await(x.read())).toEqual(['before'])
    expect(seen).toContain('x is told')
  })

  test('the calls that it made are cancelled too, and their durable changes remain', async () => {
    const mesh = await threePeers()
    const { runtime } = mesh.node('a')
    const giveUp = new AbortController()
    const call = failure(runtime.ref(Worker, 'x').with({ signal: giveUp.signal }).delegate('y', 'job'))
    await mesh.untilTrue(() => seen.includes('y heeds'))
    giveUp.abort()
    await mesh.await(call)
    await mesh.untilTrue(() => seen.includes('y is told'))
    expect(seen).toContain('x caught CALL_CANCELLED')
    expect(await mesh.await(runtime.ref(Worker, 'y').read())).toEqual(['durable job'])
  })

  test('[exactly-once-in-state]: a late copy of a cancelled call is not run, whether it waited or ran', async () => {
    const mesh = await threePeers()
    await mesh.await(mesh.node('a').runtime.ref(Worker, 'x').read())
    const caller = callerOf(mesh)
    const { runtime, peer } = mesh.node(caller)
    const x = runtime.ref(Worker, 'x')
    const blocking = x.step('first', 'first') // an older unanswered number keeps the low-water mark low
    await mesh.clock.run(50)
    const sent = tap(mesh, caller)
    const giveUp = new AbortController()
    const waiting = failure(x.with({ signal: giveUp.signal }).step('second'))
    await mesh.clock.run(50)
    giveUp.abort()
    await waiting
    expect(sent.map(({ frame }) => kind(frame))).toEqual(['call', 'cancel'])
    await mesh.clock.run(50)
    peer.sendService(sent[0]!.to as never, sent[0]!.frame)
    await mesh.clock.run(50)
    gate('first').resolve()
    await mesh.await(blocking)
    await mesh.clock.run(1000)
    peer.sendService(sent[0]!.to as never, sent[0]!.frame)
    await mesh.clock.run(1000)
    expect(await mesh.await(x.read())).toEqual(['first'])
  })

  test('a copy that arrives after its cancellation, and a repeated one, are the same call', async () => {
    const mesh = await threePeers()
    await mesh.await(mesh.node('a').runtime.ref(Worker, 'x').read())
    const caller = callerOf(mesh)
    const { runtime, peer } = mesh.node(caller)
    const x = runtime.ref(Worker, 'x')
    const blocking = x.step('first', 'first')
    await mesh.clock.run(50)
    const sent = tap(mesh, caller)
    const giveUp = new AbortController()
    const waiting = failure(x.with({ signal: giveUp.signal }).step('second'))
    await mesh.clock.run(50)
    peer.sendService(sent[0]!.to as never, sent[0]!.frame)
    await mesh.clock.run(50)
    giveUp.abort()
    await waiting
    await mesh.clock.run(50)
    gate('first').resolve()
    await mesh.await(blocking)
    expect(await mesh.await(x.read())).toEqual(['first'])
  })

  test('the number of a cancelled call is closed, so low-water marks rise and results are removed', async () => {
    const mesh = await threePeers()
    await mesh.await(mesh.node('a').runtime.ref(Worker, 'x').read())
    const caller = callerOf(mesh)
    const x = mesh.node(caller).runtime.ref(Worker, 'x')
    const giveUp = new AbortController()
    const call = failure(x.with({ signal: giveUp.signal }).heed('one'))
    await mesh.untilTrue(() => seen.includes('x heeds'))
    giveUp.abort()
    await mesh.await(call)
    const sent = tap(mesh, caller)
    await mesh.await(x.step('two'))
    const { id, lowWaterMarks } = sent[0]!.frame.body as {
      id: { n: number }
      lowWaterMarks: { own: number; all: number }
    }
    expect(lowWaterMarks).toEqual({ own: id.n, all: id.n })
  })

  test('a call that waits for its actor to be restored is dropped there', async () => {
    const mesh = await threePeers()
    const { runtime } = mesh.node('a')
    await mesh.await(runtime.ref(Worker, 'x').step('one'))
    broken = true
    mesh.crash(mesh.hostOf('Worker/x'))
    const left = ['a', 'b', 'c'].filter((name) => mesh.nodes.has(name as never))
    await mesh.untilTrue(() => left.includes(mesh.hostOf('Worker/x')))
    const from = mesh.node(left.find((name) => name !== mesh.hostOf('Worker/x'))!)
    const giveUp = new AbortController()
    const call = failure(from.runtime.ref(Worker, 'x').with({ signal: giveUp.signal }).step('two'))
    await mesh.clock.run(100)
    giveUp.abort()
    await mesh.await(call)
    broken = false
    await mesh.clock.run(5000)
    expect(await mesh.await(from.runtime.ref(Worker, 'x').read())).toEqual(['one'])
  })

  test('if a replaced host abandons a nested call, its successor keeps the same call', async () => {
    const mesh = kernelMesh(3)
    for (const name of ['a', 'b', 'c', 'd', 'e']) await mesh.add(name, name === 'a' ? [] : [Worker])
    const { runtime } = mesh.node('a')
    const x = runtime.ref('Worker', 'x')
    const y = runtime.ref('Worker', 'y')
    await mesh.await(Promise.all([x['read']!(), y['read']!()]))
    const first = mesh.hostOf('Worker/x')
    expect(mesh.hostOf('Worker/y')).not.toBe(first)
    const answer = x['impatient']!('y')
    await mesh.untilTrue(() => seen.includes('y heeds'))
    mesh.fence(first) // x runs again elsewhere, and joins the running call of y
    const moved = (): boolean => mesh.hostOf('Worker/x') !== ''
    await mesh.untilTrue(moved)
    await mesh.clock.run(500)
    gate(`patience of ${first}`).resolve() // only the old execution abandons the call
    await mesh.clock.run(500)
    expect(seen).not.toContain('y is told')
    gate(`patience of ${mesh.hostOf('Worker/x')}`).resolve()
    expect(await mesh.await(answer)).toBe('CALL_CANCELLED')
    await mesh.untilTrue(() => seen.includes('y is told'))
    expect(await mesh.await(x['read']!())).toEqual(['gave up'])
  })

  test('the signal belongs to the running call, and there is none outside of calls', async () => {
    const mesh = await threePeers()
    const x = mesh.node('a').runtime.ref(Worker, 'x')
    await mesh.await(x.leak())
    expect(leaked).toThrow(expect.objectContaining({ name: 'MeshError', code: 'BAD_STATE_CHANGE' }))
  })
})
