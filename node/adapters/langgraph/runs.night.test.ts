// A run in a method is taken once, whatever makes the method run again. The methods know nothing of their earlier runs.

import { Command, entrypoint, interrupt, START, StateGraph, task } from '@langchain/langgraph'
import { expect, onTestFinished, test } from 'vitest'
import { createTestMesh, everyCrash } from '../../../testnet/in-process/index.ts'
import { Actor, currentCall, type Workflow } from '../../index.ts'
import { langGraphActors, MeshSaver } from './index.ts'
import { all, Log, on } from './test-support/graphs.ts'

const thread = on('t')
const resume = (answer: unknown) => new Command<unknown, never, never>({ resume: answer })

class Till extends Actor {
  static readonly options = { methods: { paid: { read: true } } }
  override state = { paid: [] as string[] }
  pay(what: string) {
    return this.state.paid.push(what)
  }
  paid() {
    return this.state.paid
  }
}
const till = () => currentCall()!.context.actor(Till, 'one')

/** The objects whose method `work` has run. */
const agents: { state: { notes: string[] }; remind(): void }[] = []

async function start() {
  const works: (() => Promise<unknown>)[] = []
  class Agent extends Actor {
    override state = { notes: [] as string[] }
    remind() {
      this.schedule.after(1000, this.remind)
    }
    work(n: number) {
      agents.push(this)
      return works[n]!()
    }
    begin(n: number) {
      this.workflows.start('flow', this._flow, n)
    }
    async _flow(flow: Workflow, n: number) {
      await flow.step('graph', ({ key }) => (works[n] as (key: string) => Promise<unknown>)(key))
    }
  }
  const mesh = await createTestMesh({ peers: 4, actors: { ...langGraphActors, Agent, Till } })
  onTestFinished(() => mesh.close())
  await mesh.node.createActor(Agent, 'a')
  const agent = mesh.actor(Agent, 'a')
  const saver = new MeshSaver(mesh.node)
  const ran: string[] = []
  const faults = new Map<string, () => unknown>()
  async function pass(place: string): Promise<void> {
    ran.push(place)
    const fault = faults.get(place)
    faults.delete(place)
    await fault?.()
  }
  const step = (name: string) => () => pass(name).then(() => ({ log: [name] }))
  /** Crashes the host when the code first passes that place, once `before` has resolved. The old code then waits for `after`. */
  function crashAt(place: string, before?: () => unknown, after = new Promise(() => {})): Promise<void> {
    const reached = Promise.withResolvers<void>()
    faults.set(place, async () => {
      await before?.()
      reached.resolve()
      await after
    })
    return reached.promise.then(() => mesh.crash(mesh.hostOf(agent)))
  }
  const throwAt = (place: string) => faults.set(place, () => Promise.reject(new Error('the model is away')))
  /** The repeat of a call with a key has to have the same `work`. */
  const inMethod = <Result>(work: () => Promise<Result>, idempotencyKey?: string) =>
    agent
      .with({ timeoutMs: 600_000, ...(idempotencyKey && { idempotencyKey }) })
      .work(works.includes(work) ? works.indexOf(work) : works.push(work) - 1) as Promise<Result>
  const line = new StateGraph(Log)
    .addSequence({ refund: step('refund'), answer: step('answer') })
    .addEdge(START, 'refund')
    .compile({ checkpointer: saver })
  const ask = (text: string) => () => saver.once(line).invoke({ log: [text] }, thread)
  const logOf = async () => (await line.getState(thread)).values.log
  return { mesh, agent, works, saver, ran, pass, step, crashAt, throwAt, inMethod, line, ask, logOf }
}

const TURN = ['refund', 'answer']

test('[saver-calls-stand-alone] [input-taken-with-its-effect] a second, equal message goes on at the next host', async () => {
  const { ran, crashAt, inMethod, ask } = await start()
  await inMethod(ask('hi'))
  const [, { log }] = await Promise.all([crashAt('answer'), inMethod(ask('hi'))])
  expect(log).toEqual(['hi', ...TURN, 'hi', ...TURN])
  expect(ran).toEqual([...TURN, ...TURN, 'answer'])
})

test('[newest-attempt-writes] the graph of a host that was replaced stores nothing more', async () => {
  const { saver, ran, crashAt, inMethod, line, ask } = await start()
  const replaced = Promise.withResolvers<void>()
  const runs: Promise<unknown>[] = []
  const work = () => runs[runs.push(ask('hi')()) - 1]!
  await Promise.all([crashAt('refund', undefined, replaced.promise), inMethod(work)])
  const history = await all(saver.list(thread))
  replaced.resolve()
  await expect(runs[0]).rejects.toThrow('changed by another')
  expect(ran).toEqual(['refund', ...TURN])
  expect(await all(line.getStateHistory(thread))).toHaveLength(history.length)
})

test('a call that is repeated after a throw goes on, unless another message has overtaken it', async () => {
  const { ran, throwAt, inMethod, ask, logOf } = await start()
  const [one, two] = [ask('one'), ask('two')]
  throwAt('answer')
  await expect(inMethod(one, 'first')).rejects.toThrow('away')
  expect((await inMethod(one, 'first')).log).toEqual(['one', ...TURN])
  expect(ran).toEqual([...TURN, 'answer'])
  throwAt('answer')
  await expect(inMethod(two, 'second')).rejects.toThrow('away')
  await inMethod(ask('three'))
  await expect(inMethod(two, 'second')).rejects.toThrow('overtaken')
  expect(await logOf()).toEqual(['one', ...TURN, 'two', 'refund', 'three', ...TURN])
})

test('a retried send, and a step of a workflow with its key, go on', async () => {
  const { mesh, agent, works, saver, ran, throwAt, line, ask, logOf } = await start()
  throwAt('answer')
  await agent.send.work(works.push(ask('sent')) - 1)
  await mesh.advance('1 minute')
  throwAt('answer')
  const inStep = (idempotencyKey = '') =>
    saver.once(line, { idempotencyKey }).invoke({ log: ['step'] }, thread)
  await agent.begin(works.push(inStep) - 1)
  await mesh.advance('1 minute')
  expect(await logOf()).toEqual(['sent', ...TURN, 'step', ...TURN])
  expect(ran).toEqual([...TURN, 'answer', ...TURN, 'answer'])
})

test('finished runs and updates give their results again, and leave the thread as it is', async () => {
  const { saver, ran, pass, crashAt, inMethod, line, logOf } = await start()
  const work = async () => {
    const first = await saver.once(line).invoke({ log: ['one'] }, thread)
    await saver.once(line, { name: 'note' }).updateState(thread, { log: ['note'] }, 'answer')
    const second = await all(await saver.once(line, { name: 'second' }).stream({ log: ['two'] }, thread))
    await pass('end')
    return [first, second]
  }
  const [, results] = await Promise.all([crashAt('end'), inMethod(work)])
  expect(results).toEqual([{ log: ['one', ...TURN] }, [{ answer: { log: ['answer'] } }]])
  expect(await logOf()).toEqual(['one', ...TURN, 'note', 'two', ...TURN])
  expect(ran).toEqual([...TURN, ...TURN, 'end', 'end'])
})

test.each(['stream', 'streamEvents'] as const)('%s goes on with what is left', async (how) => {
  const { saver, ran, crashAt, inMethod, line, logOf } = await start()
  const work = async () =>
    how === 'stream'
      ? (await all(await saver.once(line).stream({ log: ['hi'] }, { ...thread, streamMode: 'values' }))).at(
          -1,
        )
      : (await all(saver.once(line).streamEvents({ log: ['hi'] }, { ...thread, version: 'v2' }))).at(-1)?.data
          .output
  const [, last] = await Promise.all([crashAt('answer'), inMethod(work)])
  expect([last.log, await logOf()]).toEqual(Array(2).fill(['hi', ...TURN]))
  expect(ran).toEqual([...TURN, 'answer'])
})

test.each([
  ['a graph', 'value'],
  ['a graph', 'ID'],
  ['a subgraph', 'value'],
  ['a subgraph', 'ID'],
])('[answer-is-used-once] in %s, a resume by %s answers no later question', async (where, by) => {
  const { saver, ran, pass, step, crashAt, throwAt, inMethod } = await start()
  const steps = new StateGraph(Log)
    .addSequence({
      first: () => ({ log: [interrupt('refund?')] }),
      refund: step('refund'),
      async second() {
        await pass('second')
        const answer = interrupt('close?')
        await pass('between')
        return { log: [answer, interrupt('really?')] }
      },
    })
    .addEdge(START, 'first')
  const outer = new StateGraph(Log).addNode('inner', steps.compile()).addEdge(START, 'inner')
  const graph = (where === 'a graph' ? steps : outer).compile({ checkpointer: saver }) as ReturnType<
    typeof steps.compile
  >
  let asked: { id?: string; value?: unknown } | undefined
  let input: Parameters<typeof graph.invoke>[0]
  const work = () => saver.once(graph).invoke(input, thread)
  const run = async (given: typeof input, key?: string) => {
    input = given
    const result = await inMethod(work, key)
    asked = (result as { __interrupt__?: [object] }).__interrupt__?.[0]
    return asked?.value ?? result.log
  }
  const answer = (text: string) => resume(by === 'ID' ? { [asked!.id!]: text } : text)
  expect(await run({ log: [] })).toBe('refund?')
  expect((await Promise.all([crashAt('second'), run(answer('yes'))]))[1]).toBe('close?')
  throwAt('between')
  await expect(run(answer('close'), 'key')).rejects.toThrow('away')
  expect(await run(answer('close'), 'key')).toBe('really?')
  expect(await run(answer('no'))).toEqual(['yes', 'refund', 'close', 'no'])
  expect(ran.filter((place) => place === 'refund')).toHaveLength(1)
})

test('of two tasks that were answered together, only the unfinished one runs again, with its answer', async () => {
  const { saver, ran, pass, crashAt, inMethod } = await start()
  const asking = (name: string) => async () => {
    const answer = interrupt(name)
    await pass(name)
    return { log: [`${name} ${answer}`] }
  }
  const graph = new StateGraph(Log)
    .addNode({ a: asking('a'), b: asking('b') })
    .addEdge(START, 'a')
    .addEdge(START, 'b')
    .compile({ checkpointer: saver })
  await graph.invoke({ log: [] }, thread)
  const { tasks } = await graph.getState(thread)
  const answers = Object.fromEntries(tasks.map(({ interrupts }) => [interrupts[0]!.id, 'yes']))
  const command = new Command({ resume: answers, update: { log: ['update'] } }) as never
  const untilStored = async () => {
    while ((await graph.getState(thread)).next.includes('a'));
  }
  const [, { log }] = await Promise.all([
    crashAt('b', untilStored),
    inMethod(() => saver.once(graph).invoke(command, thread)),
  ])
  expect(log).toEqual(['update', 'a yes', 'b yes'])
  expect(ran).toEqual(['a', 'b', 'b'])
})

test('an entrypoint keeps the results of its tasks, and a run from an earlier checkpoint makes one fork', async () => {
  const { saver, ran, pass, throwAt, inMethod, line, ask } = await start()
  const [pay, mail] = ['pay', 'mail'].map((name) => task(name, () => pass(name).then(() => name)))
  const flow = entrypoint({ name: 'flow', checkpointer: saver }, async (text: string) => [
    text,
    await pay!(),
    await mail!(),
  ])
  const twice = <Result>(work: () => Promise<Result>) => inMethod(() => work().catch(work))
  throwAt('mail')
  expect(await twice(() => saver.once(flow).invoke('hi', on('flow')))).toEqual(['hi', 'pay', 'mail'])
  await inMethod(ask('one'))
  const { config } = await line.getState(thread)
  await inMethod(ask('two'))
  throwAt('answer')
  const { log } = await twice(() => saver.once(line).invoke({ log: ['other'] }, config))
  expect(log).toEqual(['one', ...TURN, 'other', ...TURN])
  expect(ran).toEqual(['pay', 'mail', 'mail', ...TURN, ...TURN, ...TURN, 'answer'])
})

test.each(['one', 'two', 'beside', 'inner', 'end'])(
  '[task-has-its-own-trail] [part-is-followed-or-skipped] tasks call an actor once, through a crash in %s',
  async (place) => {
    const { mesh, saver, pass, crashAt, inMethod } = await start()
    const paying = (name: string) => async () => {
      await till().pay('same')
      await pass(name)
      return {}
    }
    const inner = new StateGraph(Log).addNode('inner', paying('inner')).addEdge(START, 'inner').compile()
    const graph = new StateGraph(Log)
      .addNode({ one: paying('one'), two: paying('two'), beside: paying('beside'), sub: inner })
      .addEdge(START, 'one')
      .addEdge('one', 'two')
      .addEdge('one', 'beside')
      .addEdge('two', 'sub')
      .compile({ checkpointer: saver })
    const work = async () => {
      if ((await till().paid()).length > 0) return 'too late'
      await saver.once(graph).invoke({ log: [] }, thread)
      const count = await till().pay('last')
      await pass('end')
      return count
    }
    expect((await Promise.all([crashAt(place), inMethod(work)]))[1]).toBe(5)
    expect(await mesh.actor(Till, 'one').paid()).toEqual(['same', 'same', 'same', 'same', 'last'])
  },
)

test.each(['pay', 'mail', 'between'])(
  'an entrypoint calls an actor once, through a crash in %s',
  async (place) => {
    const { mesh, saver, pass, crashAt, inMethod } = await start()
    const pay = task('pay', (name: string) =>
      till()
        .pay(name)
        .then(() => pass(name)),
    )
    const flow = entrypoint({ name: 'flow', checkpointer: saver }, async (text: string) => {
      await till().pay(text)
      await pay('pay')
      await pass('between')
      await pay('mail')
    })
    await Promise.all([crashAt(place), inMethod(() => saver.once(flow).invoke('hi', thread))])
    expect(await mesh.actor(Till, 'one').paid()).toEqual(['hi', 'pay', 'mail'])
  },
)

test.each([
  ['through the node', 'later', 'done'],
  ['through the node', 'paying', 'AMBIGUOUS_RERUN'],
  ['at random', 'paying', 'AMBIGUOUS_RERUN'],
])('a task that pays %s, with a crash in the task %s, ends with %s', async (how, place, expected) => {
  const { mesh, saver, pass, step, crashAt, inMethod } = await start()
  const paying = async () => {
    await (how === 'at random' ? till().pay(`${Math.random()}`) : mesh.actor(Till, 'one').pay('once'))
    return pass('paying').then(() => ({}))
  }
  const graph = new StateGraph(Log)
    .addSequence({ paying, later: step('later') })
    .addEdge(START, 'paying')
    .compile({ checkpointer: saver })
  const outcome = inMethod(() => saver.once(graph).invoke({ log: [] }, thread)).then(
    () => 'done',
    (error) => error.code,
  )
  expect((await Promise.all([crashAt(place), outcome]))[1]).toBe(expected)
  expect(await mesh.actor(Till, 'one').paid()).toHaveLength(1)
})

test('[part-is-followed-or-skipped] a task that runs again and leaves out a call fails', async () => {
  const { saver, ran, pass, crashAt, inMethod } = await start()
  const paying = async () => {
    await till().pay('always')
    if (ran.length === 0) await till().pay('only at first')
    return pass('paying').then(() => ({}))
  }
  const graph = new StateGraph(Log)
    .addNode({ paying })
    .addEdge(START, 'paying')
    .compile({ checkpointer: saver })
  const outcome = inMethod(() => saver.once(graph).invoke({ log: [] }, thread)).catch((error) => error.code)
  expect((await Promise.all([crashAt('paying'), outcome]))[1]).toBe('AMBIGUOUS_RERUN')
})

test.each(['sync', 'exit'] as const)(
  'with the durability %s, a task cannot make what a rerun would lose',
  async (durability) => {
    const { mesh, saver, inMethod } = await start()
    const self = () => agents.at(-1)!
    const attempts = {
      send: () => till().send.pay('tea'),
      'change the state': () => self().state.notes.push('tea'),
      'use this.schedule': () => self().remind(),
    }
    for (const [what, attempt] of Object.entries(attempts)) {
      const graph = new StateGraph(Log)
        .addNode('task', async () => void (await attempt()))
        .addEdge(START, 'task')
        .compile({ checkpointer: saver })
      const run = () => saver.once(graph).invoke({ log: [] }, { ...on(what), durability })
      const work = () => {
        self().state.notes.push('before the graph')
        return run()
      }
      await expect(inMethod(work)).rejects.toThrow(`a task of a graph can't ${what}`)
    }
    await mesh.advance('1 minute')
    expect(await mesh.actor(Till, 'one').paid()).toEqual([])
  },
)

test('a graph whose tasks call an actor goes on through a crash at each record', async () => {
  let saver: MeshSaver
  const paying = (name: string) => async () => ({ log: [`${name} ${await till().pay(name)}`] })
  const steps = new StateGraph(Log)
    .addSequence({ one: paying('one'), two: paying('two') })
    .addEdge(START, 'one')
  class Agent extends Actor {
    async ask() {
      return (await saver.once(steps.compile({ checkpointer: saver })).invoke({ log: [] }, thread)).log
    }
  }
  const only = (crash: string) => /^after \d+ together$/.test(crash)
  await everyCrash({ actors: { ...langGraphActors, Agent, Till }, only }, async (mesh) => {
    saver = new MeshSaver(mesh.node)
    expect(await mesh.actor(Agent, 'a').ask()).toEqual(['one 1', 'two 2'])
    expect(await mesh.actor(Till, 'one').paid()).toEqual(['one', 'two'])
  })
})

test('what could not be taken once is refused at its first attempt, and a deletion leaves no record of a run', async () => {
  const { mesh, saver, inMethod, line, ask } = await start()
  await expect(inMethod(() => line.invoke({ log: [] }, thread))).rejects.toThrow('saver.once(graph)')
  expect(await saver.getTuple(thread)).toBeUndefined()
  await expect(ask('hi')()).rejects.toThrow('needs a key')
  await expect(inMethod(() => ask('one')().then(ask('two')))).rejects.toThrow('a name of its own')
  await expect(
    inMethod(() => saver.once(line).invoke({ log: [] }, { ...thread, interruptBefore: ['refund'] })),
  ).rejects.toThrow('interrupt()')
  await saver.deleteThread('t')
  for (const type of Object.keys(langGraphActors))
    expect((await all(mesh.node.changes(type, { follow: false }))).filter(({ state }) => state)).toEqual([])
})
