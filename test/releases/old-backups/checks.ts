// Has an old release record a backup (record.ts), and checks what the present code makes of it.

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readdirSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { deserialize } from 'node:v8'
import { pino } from 'pino'
import { expect, onTestFinished } from 'vitest'
import { tempDir } from '../../../cli/test-support/run-cli.ts'
import { CLOSE } from '../../../node/api/close.ts'
import * as library from '../../../node/index.ts'
import { installed } from '../installed.ts'
import { appOf, type EarlyRelease, JOBS, odd, type Payment } from './app.ts'
import type { Recorded } from './record.ts'

export interface Recording extends Recorded {
  readonly release: EarlyRelease
  /** It has the backup, and the data directories `a`, `b` and `c` of the killed peers. */
  readonly directory: string
  readonly backup: string
}

/** Runs one of the programs of this folder with an old release. Resolves with the directory of its results. */
export async function runWith(release: EarlyRelease, program: string, ...keys: string[]): Promise<string> {
  const directory = tempDir()
  const args = [join(import.meta.dirname, program), release, await installed(release), directory, ...keys]
  const child = spawn(process.execPath, args)
  onTestFinished(() => void child.kill('SIGKILL'))
  let output = ''
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => (output += text))
  const [code] = await once(child, 'close')
  expect(code, output).toBeNull() // It kills itself when it is done.
  return directory
}

export async function record(release: EarlyRelease, ...key: string[]): Promise<Recording> {
  const directory = await runWith(release, 'record.ts', ...key)
  const recorded: Recorded = deserialize(readFileSync(join(directory, 'recorded')))
  return { ...recorded, release, directory, backup: join(directory, 'backup') }
}

/** Also the times, which show a file that was created and removed again. */
export function fingerprintOf(path: string): unknown {
  const stat = statSync(path)
  const inside =
    stat.isDirectory() && readdirSync(path).map((name) => [name, fingerprintOf(join(path, name))])
  return [stat.mtimeMs, stat.mode, stat.size, inside]
}

export async function startPresent(dataDir: string) {
  const payments: Payment[] = []
  const actors = appOf(library, undefined, payments)
  const logger = pino({ level: 'silent' })
  const node = await library.createNode({ dataDir, actors, jobs: JOBS, resources: { slots: 8 }, logger })
  onTestFinished(() => node[CLOSE]())
  return { node, payments, ...actors }
}
type Present = Awaited<ReturnType<typeof startPresent>>

export async function checkStates(
  old: Recording,
  { node, Account, Doc, Machine, Order, User }: Present,
): Promise<void> {
  for (const [name, { title, state }] of Object.entries(old.docs)) {
    const view = await node.actor(Doc, name).view()
    expect(view, name).toEqual({ title, state: { ...state, from: 2 } })
  }
  for (const type of [Account, Machine]) {
    const { actors } = await node.admin.actors.list({ type: type.name })
    expect(actors.map(({ name }) => name)).not.toContain('deleted')
    expect(await node.actor(type, 'reborn').credits()).toEqual(['of the second life'])
    await expect(node.actor(type, 'stopped').credit('late')).rejects.toMatchObject({ code: 'ACTOR_DIED' })
    expect(await node.actor(type, 'deleted').credit('anew')).toBe(1)
  }
  expect(node.admin.status().upgrade?.meshVersion).toBe(2)
  await expect.poll(() => node.admin.jobs.list()).toMatchObject([{ name: 'yearly' }])
  expect(await node.kv.keys()).toEqual(['odd'])
  expect(await node.kv.get('odd')).toMatchObject({ value: odd(), version: old.kvVersion })
  expect(await node.actor(Order, 'referrer').follow()).toMatchObject({ title: odd() })
  expect((await node.actor(Order, 'planner').view()).alarms).toEqual(['next year'])
  await expect(node.actor(User, 'bob').take('ada@example.com')).rejects.toMatchObject({ code: 'TAKEN' })
}

/** Resumes the mesh. Work that had not begun has to run once, and work that had must wait for its retry. */
export async function checkWork(old: Recording, { node, payments, Account, Order }: Present): Promise<void> {
  const hasWorkflows = old.release !== '0.1'
  const credits = async () => (await node.actor(Account, 'main').credits()).toSorted()
  const letters = async () =>
    (await node.admin.deadLetters.list()).map(({ kind, args, code }) => `${kind}: ${args[0]}, ${code}`).sort()
  const halfDone = [
    'half-done send',
    'half-done alarm',
    'half-done interval',
    ...(hasWorkflows ? ['half-done call'] : []),
  ]
  const parked = [
    'send: half-done send, AMBIGUOUS_RERUN',
    'alarm: half-done alarm, AMBIGUOUS_RERUN',
    'alarm: half-done interval, AMBIGUOUS_RERUN',
    ...(hasWorkflows
      ? [
          'call: half-done call, AMBIGUOUS_RERUN',
          'send: retried send, AMBIGUOUS_RERUN',
          'workflow: half-done workflow, AMBIGUOUS_RERUN',
          'alarm: failed alarm, ACTOR_ERROR',
          'workflow: failed workflow, ACTOR_ERROR',
        ]
      : []),
  ].sort()
  const expected = ['send of the deleted sender', ...halfDone, 'waiting send', 'unseen send']
  if (hasWorkflows)
    expected.push(
      ...['waiting', 'half-done', 'failed'].map((which) => `${which} workflow reserved`),
      'half-done workflow charged',
    )

  expect((await node.actor(Order, 'repeating').view()).alarms).toEqual(['half-done interval'])
  await node.actor(Order, 'repeating').cancel('half-done interval')
  await node.admin.resume()
  await expect.poll(letters).toEqual(parked)
  await expect.poll(credits).toEqual(expected.toSorted())
  const { sent } = await node.actor(Order, 'pump').view()
  expect(sent).toBeGreaterThan(0)
  const pumped = Array.from({ length: sent }, (_, n) => String(n + 1))
  await expect.poll(() => node.actor(Account, 'pumped').credits()).toEqual(pumped)

  await node.actor(Order, 'gone').post('for gone', [['whole', 'send of its successor']])
  await node.actor(Order, 'planner').plan(0, 'whole', 'new alarm')
  expected.push('send of its successor', 'new alarm')
  if (hasWorkflows) {
    const keyed = node.actor(Account, 'keyed')
    expect(await keyed.with({ idempotencyKey: 'answered' }).credit('once')).toBe(1)
    expect(await keyed.credits()).toEqual(['once'])
    const repeat = node.actor(Order, 'keyed').with({ idempotencyKey: 'open' }).half('half-done call')
    await expect(repeat).rejects.toMatchObject({ code: 'AMBIGUOUS_RERUN' })
    const waiting = node.actor(Order, 'waiting workflow')
    await waiting.approve()
    await expect.poll(async () => (await waiting.view()).receipt).toBe(`waiting workflow by ${old.release}`)
    expected.push('waiting workflow charged')
  }
  await expect.poll(credits).toEqual(expected.toSorted())
  expect(await letters()).toEqual(parked)

  // A retry makes the calls of its work anew, as its letter has said.
  const ids = (await node.admin.deadLetters.list()).map(({ id }) => id)
  await node.admin.deadLetters.retry(ids, { force: true })
  expected.push(...halfDone)
  if (hasWorkflows)
    expected.push('retried send', 'failed alarm', 'half-done workflow charged', 'failed workflow charged')
  await expect.poll(credits).toEqual(expected.toSorted())
  for (const what of hasWorkflows ? ['half-done workflow', 'failed workflow'] : [])
    await expect
      .poll(async () => (await node.actor(Order, what).view()).receipt)
      .toBe(`${what} by ${old.release}`)
  expect(await letters()).toEqual([])

  // [old-work-keeps-its-key]. In 0.2, the retry of an alarm's dead letter had another key, too.
  const keysOf = (all: readonly Payment[]) =>
    Object.fromEntries(
      all.flatMap(({ what, key }) => (old.release === '0.2' && what === 'failed alarm' ? [] : [[what, key]])),
    )
  expect(keysOf(payments)).toMatchObject(keysOf(old.payments))
  expect(payments.length).toBe(new Set(payments.map(({ what }) => what)).size)
}
