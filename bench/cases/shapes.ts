// What a call costs for states of real shapes. A change should cost the same in a large container as in a small one, so
// each row compares the processor time of two subjects, in all processes together.

import type { Bench, Case, MetricRow, Row } from '../harness/case.ts'
import { spread } from '../harness/statistics.ts'
import { type Mesh, named, startMesh } from '../mesh/mesh.ts'

interface Subject {
  readonly type: string
  /** Called in turn. */
  readonly methods: readonly string[]
  /** Items in the state of its one actor. Without a size, there are {@link ACTORS} small actors. */
  readonly size?: number
}

interface Shape {
  readonly name: string
  readonly subject: Subject
  readonly against: Subject & { readonly name: string }
  /** The highest ratio that we want. */
  readonly aim?: number
}

const ACTORS = 100
const FILL_STEP = 10_000
/** A measurement must be long enough to pay its share of snapshots and garbage collections. */
const LONGER = 4
const SENDS = 2000
const TOKENS = 2000
/** About 200 kB. */
const HISTORY_MESSAGES = 1450

const bySize = (name: string, type: string, methods: string[], small: number, large: number): Shape => ({
  name: `${name}: ${large.toLocaleString('en')}`,
  subject: { type, methods, size: large },
  against: { name: small.toLocaleString('en'), type, methods, size: small },
  aim: 2,
})
const searching = (method: string): Subject => ({ type: 'Chat', methods: [method], size: 10_000 })
const PLAIN = { name: 'plain JavaScript', ...searching('searchPlain') }

const SHAPES: readonly Shape[] = [
  {
    name: 'a cart of 20 lines',
    subject: { type: 'Cart', methods: ['add'] },
    against: { name: 'a counter', type: 'Counter', methods: ['increment'] },
    aim: 1.5,
  },
  bySize('one entry of a Map', 'MapTable', ['hit'], 100, 100_000),
  bySize('append, and drop the oldest', 'Chat', ['appendAndDrop'], 100, 10_000),
  bySize('append', 'Chat', ['append'], 1000, 100_000),
  { name: 'filter in a read: 10,000', subject: searching('search'), against: PLAIN, aim: 20 },
  { name: 'filter in a method that may write: 10,000', subject: searching('searchUnmarked'), against: PLAIN },
  bySize('splice in the middle', 'Chat', ['splice'], 100, 10_000),
  bySize('add to a Set, and delete', 'Members', ['replaceOldest'], 100, 100_000),
  bySize('add to an object, and delete', 'ObjectTable', ['replaceOldest'], 100, 100_000),
  bySize('one leaf of a tree of ten levels', 'Tree', ['hit'], 100, 10_000),
  bySize('async reads beside writes of a Map', 'MapTable', ['hit', 'look'], 100, 100_000),
]

export const shapes: Case = {
  name: 'shapes',
  about:
    'processor time of a call for long lists, large tables and deep states; sends; bytes for a long answer',
  async run(bench) {
    const mesh = await startMesh(bench, 3)
    await Promise.all(mesh.all.map((peer) => peer.run('watchLosses')))
    const rows: Row[] = []
    // A row that fails is a result, too.
    const add = async (name: string, measure: () => Promise<readonly Row[]>): Promise<void> => {
      bench.say(name)
      const failed = ({ message }: Error): Row[] => [
        { kind: 'note', text: `${name} failed: ${message.split('\n')[0]}` },
      ]
      rows.push(...(await measure().catch(failed)))
    }
    await mesh.client.run('mixed', { ...planOf(SHAPES[0]!.against, 'warm'), forMs: 2 * bench.warmUpMs })
    for (const [n, shape] of SHAPES.entries()) await add(shape.name, () => compared(bench, mesh, shape, n))
    await add('sends', async () => [
      await metric(bench, `${SENDS} sends to one actor (aim: 4000)`, 'a second', (n) => sendRate(mesh, n)),
    ])
    await add('tokens', async () => [
      await metric(bench, `journal for ${TOKENS} tokens with +=, beside 200 kB (aim: ≤ 1)`, 'MB', (n) =>
        tokenMegabytes(mesh, n),
      ),
    ])
    const lost = new Set((await Promise.all(mesh.all.map((peer) => peer.run('losses')))).flat())
    return [...rows, { kind: 'note', text: `Peers lost: ${lost.size} (aim: 0)` }]
  },
}

const planOf = ({ type, methods, size }: Subject, name: string) => ({
  type,
  methods,
  names: named(name, size === undefined ? ACTORS : 1),
  inFlight: size === undefined ? 256 : 16,
})

async function compared(bench: Bench, mesh: Mesh, shape: Shape, turn: number): Promise<readonly MetricRow[]> {
  const { name, subject, against, aim } = shape
  const sides = [against, subject].map((each, n) => ({
    plan: planOf(each, `shape-${turn}-${n}`),
    size: each.size ?? 0,
    us: [] as number[],
  }))
  try {
    for (const { plan, size } of sides) {
      await fill(mesh, plan.type, plan.names[0]!, size)
      await mesh.client.run('mixed', { ...plan, forMs: bench.warmUpMs / 2 })
    }
    for (let round = 0; round < bench.rounds; round++)
      for (const { plan, us } of sides) {
        const before = await processorUs(mesh)
        const calls = await mesh.client.run('mixed', { ...plan, forMs: LONGER * bench.forMs })
        us.push(((await processorUs(mesh)) - before) / calls)
      }
  } finally {
    for (const { plan } of sides) await mesh.client.run('remove', plan)
  }
  const [floor, own] = [sides[0]!.us, sides[1]!.us]
  const to = `${against.name}${aim === undefined ? '' : ` (aim: ≤ ${aim})`}`
  const ratio = { to, median: spread(own.map((us, round) => us / floor[round]!)).median }
  return [{ kind: 'metric', group: 'processor time of a call', name, unit: 'µs', value: spread(own), ratio }]
}

async function fill(mesh: Mesh, type: string, name: string, size: number): Promise<void> {
  for (let from = 0; from < size; from += FILL_STEP)
    await mesh.client.run('call', {
      type,
      name,
      method: 'fill',
      args: [from, Math.min(size, from + FILL_STEP)],
    })
}

async function processorUs(mesh: Mesh): Promise<number> {
  const usages = await Promise.all(mesh.all.map((peer) => peer.run('usage')))
  return usages.reduce((sum, usage) => sum + usage.cpuUs, 0)
}

async function metric(
  bench: Bench,
  name: string,
  unit: string,
  measure: (round: number) => Promise<number>,
): Promise<MetricRow> {
  const values: number[] = []
  for (let round = 0; round < bench.rounds; round++) values.push(await measure(round))
  return { kind: 'metric', group: 'other work', name, unit, value: spread(values) }
}

async function sendRate(mesh: Mesh, round: number): Promise<number> {
  const name = `sends-${round}`
  const count = () => mesh.client.run('call', { type: 'Counter', name, method: 'count', args: [] })
  await count()
  const since = performance.now()
  await mesh.client.run('call', { type: 'Sender', name, method: 'post', args: [name, SENDS] })
  while ((await count()) !== SENDS) await new Promise((resolve) => setTimeout(resolve, 10))
  return SENDS / ((performance.now() - since) / 1000)
}

/** Each token is a call, and has a block of its own. */
async function tokenMegabytes(mesh: Mesh, round: number): Promise<number> {
  const name = `tokens-${round}`
  await fill(mesh, 'Chat', name, HISTORY_MESSAGES)
  await Promise.all(mesh.hosts.map((host) => host.run('watchAppends')))
  for (let n = 0; n < TOKENS; n++)
    await mesh.client.run('call', { type: 'Chat', name, method: 'token', args: ['tok '] })
  const bytes = await Promise.all(mesh.hosts.map((host) => host.run('appended')))
  return bytes.reduce((sum, each) => sum + each, 0) / 1e6
}
