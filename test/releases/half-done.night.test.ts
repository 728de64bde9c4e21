// The real 0.5 and 0.4 are killed in the middle of each kind of work, and the present code ends that work once, or leaves a dead
// letter (checkpoint/old-formats/old-work.ts). half-done/app.ts shows where the work stands still.

import { copyFileSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, onTestFailed, onTestFinished, test } from 'vitest'
import type { NodeStatus } from '../../node/api/admin.ts'
import type { DeadLetter } from '../../node/api/dead-letters.ts'
import { restoreMesh } from '../../node/index.ts'
import { type Code, POINTS, type Point, QUEUED } from './half-done/app.ts'
import type { Setup } from './half-done/peer.ts'
import { PeerProcess } from './half-done/peer-process.ts'
import {
  ALL_WRITES,
  alarm,
  COMPUTATIONS,
  eventually,
  KEYED,
  KINDS,
  oldLetterOf,
  type Piece,
  send,
  standsStill,
  stopsOf,
} from './half-done/pieces.ts'
import { installed, PRESENT } from './installed.ts'

const SPECIAL_PIECES: readonly Piece[] = [
  { name: 'reordered', point: 'between', begin: send('reordered') },
  { name: 'changed', point: 'between', begin: send('changed') },
  { name: 'through the node', point: 'between', begin: send('throughNode') },
  { name: 'throws in the middle', point: 'deep', begin: send('delegate') },
  { name: 'shared target', point: 'between', begin: send('run') },
  { name: 'transaction', point: 'deep', begin: send('transact') },
  { name: 'cancelled alarm', point: 'between', begin: alarm('run') },
  {
    name: 'queue',
    point: 'between',
    async begin(peer, name) {
      for (const entry of QUEUED) await send('queued', entry)(peer, name)
    },
  },
]
/** The rerun throws before it has come to its first write [old-work-never-begins-anew]. */
const THROWING_PIECES = ['send', 'alarm', 'step'].map(
  (kind): Piece => ({ name: `${kind} that throws at first`, point: 'deep', begin: KINDS[kind]! }),
)
/** The rerun reads anew [old-read-ends-new-writes]. The first run has stopped before its first write, so a retry is harmless. */
const READING_PIECES = ['send', 'alarm', 'step'].map(
  (kind): Piece => ({ name: `${kind} that reads`, point: 'before', begin: KINDS[kind]! }),
)
/** The first send has written, and its rerun takes another branch. The others have never begun [unbegun-old-send-runs]. */
const BRANCHING: Piece = {
  name: 'branching',
  point: 'between',
  async begin(peer, name) {
    for (const entry of QUEUED) await send('branch', entry)(peer, name)
  },
}
const FURTHER_CHECKPOINT: Piece = { name: 'further checkpoint', point: 'deep', begin: send('computeTwice') }

describe.each(['0.5', '0.4'] as const)('the half-done work of %s', (release) => {
  const is05 = release === '0.5'
  const folder = mkdtempSync(join(tmpdir(), 'half-done-'))
  const backup = join(folder, 'backup')
  const peers: PeerProcess[] = []
  const pieces = Object.entries({ ...KINDS, ...(is05 && COMPUTATIONS) }).flatMap(([kind, begin]) =>
    POINTS.map((point): Piece => ({ name: `${kind}, ${point}`, point, begin })),
  )

  async function start(
    code: Code,
    directory: string,
    stops: Record<string, Point> = {},
  ): Promise<PeerProcess> {
    const dataDir = join(folder, directory)
    const codeFolder = code === 'present' ? PRESENT : await installed(code)
    const peer = new PeerProcess({
      code,
      folder: codeFolder,
      options: { dataDir },
      payments: `${dataDir}.payments`,
      stops,
      reading: READING_PIECES.map(({ name }) => name),
    })
    peers.push(peer)
    await peer.serving
    return peer
  }

  /** 0.4 brought no workflow back with its actor. */
  async function restoreWorkflow(peer: PeerProcess): Promise<void> {
    const source = join(folder, 'earlier backup')
    await peer.call('Root', 'restored', 'startWorkflow')
    await peer.at('node.backup', source)
    await peer.at('node.deleteActor', 'Root', 'restored')
    await peer.at('node.restoreActors', 'Root', { name: 'restored', source })
  }

  beforeAll(async () => {
    const all = [
      ...pieces,
      ...THROWING_PIECES,
      ...READING_PIECES,
      BRANCHING,
      ...SPECIAL_PIECES,
      ...(is05 ? [FURTHER_CHECKPOINT] : []),
    ]
    const others = { 'interrupted send': 'deep', 'interrupted call': 'deep', restored: 'before' } as const
    const peer = await start(release, 'killed', { ...stopsOf(all), ...others })
    if (is05) await restoreWorkflow(peer)
    await peer.at('keyedTransaction')
    await peer.call('Root', 'answered', 'run', [], KEYED)
    await send('impatient')(peer, 'interrupted send')
    await expect(peer.call('Root', 'interrupted call', 'impatient', [], KEYED)).rejects.toThrow()
    await oldLetterOf(peer, 'interrupted send')
    await Promise.all(all.map(({ name, begin }) => begin(peer, name)))
    await standsStill(peer, stopsOf(all))
    await peer.at('node.backup', backup)
    await peer.kill()
    copyFileSync(join(folder, 'killed.payments'), join(folder, 'restored.payments'))
  }, 600_000) // The first run installs the release.

  afterAll(async () => {
    await Promise.all(peers.map((peer) => peer.kill()))
    rmSync(folder, { recursive: true, force: true })
  })

  async function endsOnce(peer: PeerProcess, directory: string): Promise<void> {
    onTestFailed(() => console.error(peer.output))
    const stateOf = async (name: string) => ({
      name,
      writes: await peer.call('Log', name, 'all'),
      ends: await peer.call('Root', name, 'all'),
    })
    const has = (name: string, writes: readonly string[], ends = ['ended']) =>
      eventually(async () => expect(await stateOf(name)).toEqual({ name, writes, ends }))

    // This call has stored nothing, so it is up to its caller.
    await has('keyed call, before', [], [])
    await peer.call('Root', 'keyed call, before', 'run', [], KEYED)

    for (const { name } of [...pieces, ...THROWING_PIECES]) await has(name, ALL_WRITES)
    await has('transaction', ALL_WRITES)
    await has('queue', QUEUED, [])
    await has('reordered', ['a', 'b'])
    await has('through the node', ['through the node'])
    const twice = [...ALL_WRITES, ...ALL_WRITES.with(3, 'last, and the first was number 5')]
    if (is05) await has('further checkpoint', twice, ['ended', 'ended'])

    const letters = await eventually(async () => {
      const list = await peer.at<DeadLetter[]>('node.admin.deadLetters.list')
      expect(Object.fromEntries(list.map(({ name, cause }) => [name, cause]))).toEqual({
        changed: expect.stringContaining(`actor-mesh ${release} has left this work half done`), // [old-write-is-not-replaced]
        'throws in the middle': expect.stringContaining('so it is not retried'),
        'cancelled alarm': expect.stringContaining('was then cancelled'),
        'interrupted send': expect.any(String),
        ...Object.fromEntries(
          [...READING_PIECES, BRANCHING].map(({ name }) => [
            name,
            expect.stringContaining('has read something anew'),
          ]),
        ),
        ...(is05 && { restored: expect.stringContaining('a restore has brought this workflow back') }),
      })
      return list.filter(({ name }) => !['changed', 'throws in the middle', 'branching'].includes(name))
    })
    await has('throws in the middle', ['in the middle'], [])
    await has('changed', [`written by ${release}`], [])
    await has('branching', QUEUED, [])
    await has('branching, spare', [], [])
    for (const { id, name } of letters)
      await peer.at('node.admin.deadLetters.retry', [id], { force: name.endsWith('that reads') })
    for (const { name } of letters) await has(name, ALL_WRITES)

    expect(await peer.call('Root', 'interrupted call', 'impatient', [], KEYED)).toBe('interrupted call')
    await has('interrupted call', ALL_WRITES)
    for (const name of ['answered', ...POINTS.map((point) => `keyed call, ${point}`)]) {
      expect(await peer.call('Root', name, 'run', [], KEYED)).toBe(name)
      await has(name, ALL_WRITES)
    }
    expect(await peer.at('keyedTransaction')).toBe(1)
    await has('keyed transaction', ['once'], [])

    const payments = readFileSync(join(folder, `${directory}.payments`), 'utf8')
      .trim()
      .split('\n')
    const keysByPurpose = Map.groupBy(new Set(payments), (line) => (JSON.parse(line) as string[])[0])
    const paidTwice = [...keysByPurpose].flatMap(([purpose, keys]) => (keys.length > 1 ? purpose : []))
    expect(paidTwice).toEqual(is05 ? ['further checkpoint, nested'] : []) // It makes two calls that pay.
    expect(keysByPurpose.size).toBeGreaterThan(2 * pieces.length)
  }

  test('[old-work-keeps-its-ids] ends once in its directory, although the present code is killed too', async () => {
    const again = pieces
      .filter(({ point }) => point === 'between')
      .map(({ name }) => ({ name, point: 'deep' as const }))
    const stops = { ...stopsOf(again), 'shared target': 'before' } as const
    const first = await start('present', 'killed', stops)
    onTestFailed(() => console.error(first.output))
    await standsStill(first, stops)
    await first.call('Sender', 'shared target', 'write', ['by its sender']) // [old-results-stay]
    // A second kill could undo a failure, after which the work would succeed.
    await eventually(async () =>
      expect(
        await first.at('node.admin.deadLetters.list', { actor: 'Root/throws in the middle' }),
      ).toHaveLength(1),
    )
    await first.kill()

    const peer = await start('present', 'killed')
    await endsOnce(peer, 'killed')
    await eventually(async () =>
      expect(await peer.call('Log', 'shared target', 'all')).toEqual(
        ALL_WRITES.toSpliced(1, 0, 'by its sender'),
      ),
    )
    await peer.kill()
  })

  test('ends once after a restore of the backup from that moment', async () => {
    await restoreMesh(backup, join(folder, 'restored'))
    const peer = await start('present', 'restored')
    await peer.at('node.admin.resume')
    await endsOnce(peer, 'restored')
    await peer.kill()
  })
})

test('[old-work-noted-first] a backup and a new archive from the first moments of an upgrade know the old work', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'half-done-'))
  const [dataDir, backup, archive] = [join(folder, 'data'), join(folder, 'backup'), join(folder, 'archive')]
  const peers: PeerProcess[] = []
  onTestFinished(async () => {
    await Promise.all(peers.map((peer) => peer.kill()))
    rmSync(folder, { recursive: true, force: true })
  })
  async function start(code: Code, options: Setup['options'], stops: Setup['stops']): Promise<PeerProcess> {
    const codeFolder = code === 'present' ? PRESENT : await installed(code)
    const peer = new PeerProcess({
      code,
      folder: codeFolder,
      options,
      payments: `${dataDir}.payments`,
      stops,
      reading: [],
    })
    peers.push(peer)
    await peer.serving
    return peer
  }

  const old = await start('0.5', { dataDir }, { send: 'between' })
  await send('run')(old, 'send')
  await standsStill(old, { send: 'between' })
  await old.kill()

  const upgraded = await start('present', { dataDir, archive: { url: archive } }, { send: 'before' })
  await upgraded.at('node.admin.backup', backup)
  const oldest = await eventually(async () => {
    const status = await upgraded.at<NodeStatus>('node.admin.status')
    expect(status.archive?.oldest).toBeDefined()
    return status.archive!.oldest
  })
  await upgraded.kill()

  for (const [source, at] of [
    [backup, undefined],
    [archive, oldest],
  ] as const) {
    await restoreMesh(source, `${source}-restored`, { at })
    const peer = await start('present', { dataDir: `${source}-restored` }, {})
    await peer.at('node.admin.resume')
    await eventually(async () => expect(await peer.call('Root', 'send', 'all')).toEqual(['ended']))
    expect.soft(await peer.call('Log', 'send', 'all'), source).toEqual(ALL_WRITES)
    await peer.kill()
  }
})
