// The real 0.5 and 0.4 are killed in the middle of each kind of work, and the present code ends that work once, or leaves a dead
// letter (checkpoint/old-formats/old-work.ts). half-done/app.ts shows where the work stands still.

import { copyFileSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, onTestFailed, test, vi } from 'vitest'
import type { DeadLetter } from '../../node/api/dead-letters.ts'
import { restoreMesh } from '../../node/index.ts'
import { type Code, POINTS, type Point, QUEUED } from './half-done/app.ts'
import { PeerProcess } from './half-done/peer-process.ts'
import { installed, PRESENT } from './installed.ts'

type Begin = (peer: PeerProcess, name: string) => Promise<unknown>

const eventually = <Result>(check: () => Result | Promise<Result>): Promise<Result> =>
  vi.waitFor(check, { timeout: 60_000, interval: 100 })

const send =
  (method: string, ...args: unknown[]): Begin =>
  (peer, name) =>
    peer.call('Sender', name, 'post', [method, ...args])
const alarm =
  (method: string): Begin =>
  (peer, name) =>
    peer.call('Root', name, 'setAlarm', [method])
/** The kill ends the caller too. */
const unanswered =
  (method: string, options = {}): Begin =>
  async (peer, name) =>
    void peer.call('Root', name, method, [], options).catch(() => {})
const KEYED = { idempotencyKey: 'key' }

const KINDS: Readonly<Record<string, Begin>> = {
  send: send('run'),
  'send after a throw': send('throwOnce'),
  'send with a keyed call': send('run', KEYED),
  alarm: alarm('run'),
  'alarm after a throw': alarm('throwOnce'),
  'keyed call': unanswered('run', KEYED),
  step: (peer, name) => peer.call('Root', name, 'startWorkflow'),
  async 'retry of a dead letter'(peer, name) {
    await send('fail')(peer, name)
    const id = await eventually(async () => {
      const letter = (await peer.node<DeadLetter[]>('deadLetters')).find((each) => each.name === name)
      expect(letter).toBeDefined()
      return letter!.id
    })
    await peer.node('retryDeadLetters', [id])
  },
}
/** 0.4 stored no call with its checkpoint. */
const COMPUTATIONS: Readonly<Record<string, Begin>> = {
  'call with a checkpoint': unanswered('compute'),
  'keyed call with a checkpoint': unanswered('compute', KEYED),
  'send with a checkpoint': send('compute'),
  'alarm with a checkpoint': alarm('compute'),
}
const ALL_WRITES = ['first', 'in the middle', 'in the middle', 'last, and the first was number 1']

describe.each(['0.5', '0.4'] as const)('the half-done work of %s', (release) => {
  const folder = mkdtempSync(join(tmpdir(), 'half-done-'))
  const backup = join(folder, 'backup')
  const peers: PeerProcess[] = []
  const kinds = Object.entries({ ...KINDS, ...(release === '0.5' && COMPUTATIONS) })
  const pieces = kinds.flatMap(([kind, begin]) =>
    POINTS.map((point) => ({ name: `${kind}, ${point}`, point, begin })),
  )
  const oddPieces = [
    ...['reordered', 'changed', 'throughNode'].map((name) => ({
      name,
      point: 'between' as const,
      begin: send(name),
    })),
    { name: 'shared target', point: 'between' as const, begin: send('run') },
    ...(release === '0.5'
      ? [{ name: 'further checkpoint', point: 'deep' as const, begin: send('computeTwice') }]
      : []),
  ]
  const stopsOf = (list: readonly { name: string; point: Point }[]) =>
    Object.fromEntries(list.map(({ name, point }) => [name, point]))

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
      dataDir,
      payments: `${dataDir}.payments`,
      stops,
    })
    peers.push(peer)
    await peer.started
    return peer
  }

  const standsStill = (peer: PeerProcess, stops: object): Promise<void> =>
    eventually(() => expect([...peer.stopped].sort()).toEqual(Object.keys(stops).sort()))

  beforeAll(async () => {
    const stops = { ...stopsOf([...pieces, ...oddPieces]), queue: 'between', transaction: 'deep' } as const
    const peer = await start(release, 'killed', stops)
    await Promise.all([...pieces, ...oddPieces].map(({ name, begin }) => begin(peer, name)))
    for (const entry of QUEUED) await send('queued', entry)(peer, 'queue')
    await peer.call('Root', 'answered', 'run', [], KEYED)
    await send('transact')(peer, 'transaction')
    await standsStill(peer, stops)
    await peer.node('backup', backup)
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
    const ends = (name: string, writes: readonly string[], ends = ['ended']) =>
      eventually(async () => expect(await stateOf(name)).toEqual({ name, writes, ends }))
    const letters = () => peer.node<DeadLetter[]>('admin.deadLetters.list')

    // This call has stored nothing, so it is up to its caller.
    await ends('keyed call, before', [], [])
    await peer.call('Root', 'keyed call, before', 'run', [], KEYED)
    for (const name of [...pieces.map((each) => each.name), 'transaction']) await ends(name, ALL_WRITES)
    await ends('queue', QUEUED, [])
    await ends('reordered', ['a', 'b'])
    await ends('throughNode', ['through the node'])
    if (release === '0.5')
      await ends(
        'further checkpoint',
        [...ALL_WRITES, ...ALL_WRITES.with(3, 'last, and the first was number 5')],
        ['ended', 'ended'],
      )

    // [old-write-is-not-replaced]
    const cause = expect.stringContaining(`actor-mesh ${release} has left this work half done`)
    await eventually(async () =>
      expect(await letters()).toMatchObject([{ name: 'changed', code: 'AMBIGUOUS_RERUN', cause }]),
    )
    await ends('changed', [`written by ${release}`], [])

    for (const name of ['answered', ...POINTS.map((point) => `keyed call, ${point}`)]) {
      expect(await peer.call('Root', name, 'run', [], KEYED)).toBe(name)
      await ends(name, ALL_WRITES)
    }

    const payments = readFileSync(join(folder, `${directory}.payments`), 'utf8')
      .trim()
      .split('\n')
    const keysByPurpose = Map.groupBy(new Set(payments), (line) => (JSON.parse(line) as string[])[0])
    const paidTwice = [...keysByPurpose].flatMap(([purpose, keys]) => (keys.length > 1 ? purpose : []))
    expect(paidTwice).toEqual(release === '0.5' ? ['further checkpoint, nested'] : []) // It makes two calls that pay.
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
    await peer.node('admin.resume')
    await endsOnce(peer, 'restored')
    await peer.kill()
  })
})
