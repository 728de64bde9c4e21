// The encoders of the real 0.5 and 0.4 have written these bytes. Each snapshot has the task queue that its delta leads to.

import { describe, expect, test } from 'vitest'
import { decode, encode } from './codec.ts'
import { decodeLarge, encodeLarge } from './large-snapshot.ts'
import { decodeDelta, decodeSnapshot, encodeDelta } from './records.ts'
import { joined, ropeOf } from './rope.ts'
import { atOnce } from './slices.ts'
import { TaskQueue, taskQueueData } from './task-queue.ts'

const hex = (digits: string): Uint8Array => new Uint8Array(Buffer.from(digits.replace(/\s/g, ''), 'hex'))

const OF_0_5 = {
  delta: hex(`
    8341f78089886473656e640a63542f6200616d428101d84040d9dfff8419e000826473656564666f726967696ed9dfff8419e001826269646261
    74617305d9dfff8319e0028167726573756d6573d9dfff8519e003836663616c6c6572616e64706174686b6163746f723a313a542f6203617087
    6373657461610900616d428101008365626567756e61610b8b67656e7465726564656b657965640cd9dfff8719e00485646e616d656969735365
    7373696f6e616e65666c6f6f7266646967657374616bf400006164616d4281011863d9e00182617305f7f702826b696e74657272757074656465
    6b657965648b67656e7465726564646c6f6e670df7616d4281011863d9e00182617305f7f702846a636865636b706f696e74646c6f6e671864d9
    dfff8819e0058665636f756e74626174616e667365656449646463616c6c676f66416c61726d01060f646e657874d9e003836b6163746f723a31
    3a542f610b608264676f6e6561618b67656e7465726564646c6f6e670df7616d4281011864d9e00182617305f7f702846773656374696f6e6977
    6f726b666c6f77738368776f726b666c6f77d9dfff8919e00687626964636b6579666d6574686f64646172677369737461727465644174677665
    7273696f6e68726573746f726564617762776b616d4281010502666c6174656c79006776697369626c65`),
  snapshot: hex(`
    8748d9dfff8219e0008080820f85846773656374696f6e69776f726b666c6f77738368776f726b666c6f77d9dfff8919e00087626964636b6579
    666d6574686f646461726773697374617274656441746776657273696f6e68726573746f726564617762776b616d4281010502666c6174656c79
    006776697369626c65886473656e640a63542f6200616dd840428101d84040d9dfff8419e001826473656564666f726967696ed9dfff8419e002
    82626964626174617305d9dfff8319e0038167726573756d6573d9dfff8519e004836663616c6c6572616e64706174686b6163746f723a313a54
    2f62036170886373657461610900616dd84042810100d9dfff8319e00581616e0b8d67656e7465726564656b657965640cd9dfff8719e0068564
    6e616d6569697353657373696f6e616e65666c6f6f7266646967657374616bf400006164616dd840401863d9e00282617305f7f702f7f58d6765
    6e7465726564646c6f6e670df7616dd8404281011864d9e00282617305f7f702d9dfff8819e0078665636f756e74626174616e66736565644964
    6463616c6c676f66416c61726d01060f646e657874d9e004836b6163746f723a313a542f610b608264676f6e656161f4f602f68184616b186300
    8185006164d8404107f404`),
}
const OF_0_4 = {
  delta: hex(`
    8341f7808c886473656e640a63542f6200616d428101d84040d9dfff8419e000826473656564666f726967696ed9dfff8419e001826269646261
    74617305d9dfff8319e0028167726573756d6573d9dfff8519e003836663616c6c6572616e64706174686b6163746f723a313a542f6203617087
    6373657461610900616d428101008365626567756e61610b8a67656e746572656464737465700cf7616d4281011863d9e00182617305d9e00383
    6b6163746f723a313a542f62036170f5826b696e74657272757074656464737465708368776f726b666c6f77d9dfff8719e00485626964636b65
    79666d6574686f6464617267736973746172746564417465656e64656462776b616d4281010500826866696e697368656465656e646564836877
    6f726b666c6f77d9e00485617762776b616d42810105008364737465706177d9dfff8a19e00588646e616d65646b696e64626174647469636b68
    617474656d707473616e69697352756e6e696e67666572726f72736370617964737465700501010ef5808467646563696465640767617474656d
    70748163542f6282687072657061726564d9dfff8719e0068567617474656d7074677072696d617279657461736b73666d6574686f64696d6f76
    6573526f7773656f7468657263542f6281826866696e69736865646177616df582666865616c7468d9dfff8619e00784686661696c7572657368
    68616c7465644279656b696c6c736e636f756e7465644372617368657301600000`),
  snapshot: hex(`
    8748d9dfff8219e0008080880e81870a63542f6200616dd840428101d84040d9dfff8419e000826473656564666f726967696ed9dfff8419e001
    82626964626174617305d9dfff8319e0028167726573756d6573d9dfff8519e003836663616c6c6572616e64706174686b6163746f723a313a54
    2f62036170818761610900616dd8404281010b00818af564737465700cf7616dd840401863d9e00182617305d9e003836b6163746f723a313a54
    2f62036170f58182d9dfff8719e00485626964636b6579666d6574686f64646172677369737461727465644174617762776b616dd84042810105
    81d9dfff8a19e00588646e616d65646b696e64626174647469636b68617474656d707473616e69697352756e6e696e67666572726f7273637061
    7964737465700501010ef580d9dfff8619e00684686661696c757265736868616c7465644279656b696c6c736e636f756e746564437261736865
    730160000081830767617474656d70748163542f62d9dfff8819e0078667617474656d7074677072696d617279657461736b73666d6574686f64
    696d6f766573526f77736770617463686573656f7468657263542f6281826866696e69736865646177616df5f7f602f68184616b186300818500
    6164d8404107f404`),
}
/** Both releases write the same bytes. */
const LARGE_SNAPSHOT = hex(`
    01000000088780f6f60280f6f6000000098201666f626a65637400000012820083646e616d65616e67776569676874730000001083036b55696e
    74313641727261791850000000268204d840582000000100020003000400050006000700080009000a000b000c000d000e000f00000000268204
    d840582010001100120013001400150016001700180019001a001b001c001d001e001f00000000158204d8405020002100220023002400250026
    002700000000028102000000128184616b1863008185006164d8404107f404`)

const BY = { caller: 'actor:1:T/b', n: 3, path: 'p' }
/** The answer has got the version of its snapshot. */
const KEYS = [['k', 99, 0, [[0, 'd', Uint8Array.of(7), false, 4, 2]]]]

/** The task queue as a release has stored it in both ways, and as the present code stores it again. */
function* queuesIn(stored: typeof OF_0_5): Iterable<readonly [string, TaskQueue]> {
  const delta = decodeDelta(stored.delta)
  const ofDelta = TaskQueue.from([0, delta.taskQueue])
  yield ['a delta', ofDelta]
  yield ['a snapshot', TaskQueue.from(decodeSnapshot(stored.snapshot).taskQueue)]
  yield ['a restated delta', TaskQueue.from([0, decodeDelta(encodeDelta(delta)).taskQueue])]
  yield ['a new snapshot', TaskQueue.from(taskQueueData(decode(encode(ofDelta.toData()))))]
}

const workflowChangesIn = (queue: TaskQueue): readonly unknown[] =>
  queue.sections.snapshot().map(([, , change]) => change)

describe.each([...queuesIn(OF_0_5)])('the task queue of 0.5 in %s', (_, queue) => {
  test('has its sends and alarms', () => {
    expect(queue.send(10)).toMatchObject({ target: 'T/b', origin: { resumes: BY } })
    expect(queue.alarm('a')).toMatchObject({ n: 11, at: 9 })
  })

  test('has an interrupted call as a paused one, whose caller has ended', () => {
    const waiter = { id: { caller: 'stopped/0', n: 12, path: '' } }
    expect(queue.call('keyed')).toMatchObject({
      n: 12,
      key: { name: 'k' },
      isPaused: true,
      hasLetter: true,
      waiter,
    })
  })

  test('has a call with the number and the alarm of its checkpoint, although it was entered again', () => {
    expect(queue.call('long')).toMatchObject({
      n: 15,
      version: 2,
      isPaused: false,
      waiter: { id: { caller: 'actor:1:T/a', n: 11, path: '' }, alarm: 'a' },
      progress: { count: 1, seedId: 'next', ofAlarm: ['gone', 'a'] },
    })
  })

  test('has a restored workflow as one that must not go on', () => {
    expect(workflowChangesIn(queue)).toMatchObject([['workflow', { id: 'w', isRestored: true }, 0]])
  })
})

describe.each([...queuesIn(OF_0_4)])('the task queue of 0.4 in %s', (_, queue) => {
  test('has its sends, alarms, calls and health', () => {
    expect(queue.send(10)).toMatchObject({ target: 'T/b', origin: { resumes: BY } })
    expect(queue.alarm('a')).toMatchObject({ n: 11, at: 9, failures: 0 })
    expect(queue.call('step')).toMatchObject({ n: 12, ofStep: true, isPaused: true, waiter: { id: BY } })
    expect(queue.health.failures).toBe(1)
  })

  test('has its workflows in their section', () => {
    const [head, steps] = workflowChangesIn(queue).slice(-2) as unknown[][]
    expect(head?.slice(0, 2)).toMatchObject(['workflow', { id: 'w', key: 'wk' }])
    expect(steps).toMatchObject(['steps', 'w', [{ name: 'pay', n: 14, isRunning: true }]])
  })

  test('has its transactions, and any row of a prepared change may move', () => {
    expect(queue.decisions).toEqual([{ sequence: 7, attempt: 'attempt', participants: ['T/b'], stamp: 0 }])
    expect(queue.prepared?.tasks).toEqual([['section', 'workflows', ['finished', 'w'], 'cancels']])
    expect(decode(queue.prepared!.moves!)).toEqual([])
  })
})

test.each([OF_0_5, OF_0_4])(
  'the answers in an old key table get the version of their snapshot',
  ({ snapshot }) => {
    expect(decodeSnapshot(snapshot).keys).toEqual(KEYS)
  },
)

test.each([1, 7, 1000])('an old large snapshot is read from parts of %i bytes', (size) => {
  const parts = Array.from({ length: Math.ceil(LARGE_SNAPSHOT.length / size) }, (_, n) =>
    LARGE_SNAPSHOT.subarray(n * size, (n + 1) * size),
  )
  const { state, version, keys } = atOnce(decodeLarge(ropeOf(parts), undefined))
  expect(state).toEqual({ name: 'n', weights: Uint16Array.from({ length: 40 }, (_, n) => n) })
  expect(version).toBe(2)
  expect(keys?.[0]?.[3][0]?.[5]).toBe(2)
})

test('a present large snapshot is not taken for an old one, although its sixth byte is the same', () => {
  // The first frame has about 0x0987xx bytes, so a length of four bytes finds a frame of nine that begins like a list.
  const init = new Uint8Array(0x09_87_10)
  const body = joined(
    atOnce(
      encodeLarge({ state: {}, calls: [], taskQueue: undefined, unrecorded: undefined, version: 0, init }),
    ),
  )
  expect(body[5]).toBe(LARGE_SNAPSHOT[5])
  expect(atOnce(decodeLarge(body, undefined)).init).toHaveLength(init.length)
})
