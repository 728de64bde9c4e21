// `mesh doctor`: checks whether this machine has everything that a peer needs, and which peers reach each other. Each
// check says what is wrong and what to do.

import { existsSync, mkdtempSync, rmSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { remedyFor } from '../checkpoint/store/errors.ts'
import { spaceOf } from '../checkpoint/store/room.ts'
import { defaultMeshSettings } from '../mesh/settings.ts'
import type { NodeStatus } from '../node/api/admin.ts'
import { refuseOtherFormat, refuseOtherOrOldFormat } from '../node/driver/other-format.ts'
import type { ControlClient } from '../node/ops/control/client.ts'
import type { ControlError } from '../node/ops/control/wire.ts'
import { inSentences, relaysInSentences } from '../node/ops/observe/link-sentences.ts'
import { printable } from '../node/ops/observe/printable.ts'
import { timeSync, watchDisk } from '../node/peer/directory/disk-probe.ts'
import { type OtherOwner, obstacleAt, otherOwnerOf } from '../node/peer/directory/ownership.ts'
import { importNative } from '../node/peer/platform/native.ts'
import { glibcProblem, thisSystem } from '../node/peer/platform/system.ts'
import type { CommandSpec } from './helpers/command.ts'
import { EXIT } from './helpers/exit-codes.ts'
import { megabytes } from './helpers/output.ts'

export interface DoctorCheck {
  readonly name: string
  readonly state: 'ok' | 'warning' | 'problem'
  readonly text: string
}

const MIN_NODE = 26
const MIN_FREE_BYTES = 200 * 1024 * 1024
/** A spinning disk syncs in about 10 ms. Slower disks delay calls noticeably. */
const SLOW_SYNC_MS = 50

export const doctorCommand: CommandSpec = {
  usage: 'doctor',
  summary: 'Check this machine, and which peers reach each other.',
  async run(run) {
    const dataDir = resolve(run.io.cwd, run.options().dataDir)
    const checks = [
      checkNode(process.versions.node),
      checkSystem(),
      await checkAddon(),
      ...(await checkDataDir(dataDir)),
      ...(await checkLinks(run.services.control(dataDir))),
    ]
    const ok = checks.every((check) => check.state !== 'problem')
    run.print({ ok, checks }, () =>
      checks.map(({ name, state, text }) => `${MARK[state]}  ${name}: ${printable(text)}\n`).join(''),
    )
    return ok ? EXIT.ok : EXIT.failed
  },
}

const MARK = { ok: 'ok      ', warning: 'warning ', problem: 'PROBLEM ' } as const

export function checkNode(version: string): DoctorCheck {
  return Number.parseInt(version, 10) >= MIN_NODE
    ? { name: 'node', state: 'ok', text: version }
    : {
        name: 'node',
        state: 'problem',
        text: `${version}, but ${MIN_NODE} or newer is needed: see https://nodejs.org`,
      }
}

function checkSystem(): DoctorCheck {
  const system = thisSystem()
  const problem = glibcProblem(system)
  if (problem !== undefined) return { name: 'system', state: 'problem', text: problem }
  return {
    name: 'system',
    state: 'ok',
    text: system.platform + (system.glibc ? `, glibc ${system.glibc}` : ''),
  }
}

/** Loads the storage engine, which is the only reliable test of its system libraries. */
async function checkAddon(): Promise<DoctorCheck> {
  try {
    await importNative(() => import('../checkpoint/store/hypercore-store.ts'))
    return { name: 'storage', state: 'ok', text: 'the native storage engine loads' }
  } catch (error) {
    return { name: 'storage', state: 'problem', text: (error as Error).message }
  }
}

async function checkDataDir(dataDir: string): Promise<readonly DoctorCheck[]> {
  const obstacle = await obstacleAt(dataDir)
  if (obstacle !== undefined) return [{ name: 'data directory', state: 'problem', text: obstacle }]
  const other = await otherOwnerOf(dataDir, true)
  if (other !== undefined) return [checkOwner(other)]
  try {
    await refuseOtherFormat(dataDir)
  } catch (error) {
    return [{ name: 'data directory', state: 'problem', text: (error as Error).message }]
  }
  const old = await checkOldFormat(dataDir)
  if (old !== undefined) return [old]
  let parent = dataDir
  while (!existsSync(parent)) parent = dirname(parent)
  let probe: string
  try {
    probe = mkdtempSync(join(parent, '.doctor-'))
  } catch (error) {
    return [
      {
        name: 'data directory',
        state: 'problem',
        text: `cannot write in ${parent} (${(error as NodeJS.ErrnoException).code}). ${remedyFor(error, 'Change its owner, or choose another with --data-dir')}`,
      },
    ]
  }
  try {
    const { freeBytes: free } = await spaceOf(probe)
    const room: DoctorCheck =
      free < MIN_FREE_BYTES
        ? {
            name: 'data directory',
            state: 'warning',
            text: `${dataDir} is writable, but only ${megabytes(free)} are free`,
          }
        : { name: 'data directory', state: 'ok', text: `${dataDir} is writable, ${megabytes(free)} free` }
    return [room, await checkSync(probe, dataDir), ...(await checkFiles(dataDir))]
  } finally {
    rmSync(probe, { recursive: true, force: true })
  }
}

/** Root can still ask the server, but must not try its files [only-owner-writes]. */
function checkOwner({ path, uid, refusal }: OtherOwner): DoctorCheck {
  const name = 'data directory'
  if (process.geteuid?.() !== 0) return { name, state: 'problem', text: refusal.message }
  const text = `${path} belongs to the user ${uid}, so root has not checked the disk and the files. For that, run this command with sudo -u '#${uid}'`
  return { name, state: 'warning', text }
}

async function checkSync(directory: string, dataDir: string): Promise<DoctorCheck> {
  const watch = watchDisk(directory, defaultMeshSettings.diskTimeoutMs)
  const times: number[] = []
  try {
    while (times.length < 5) times.push(await watch.wait(timeSync(directory)))
  } catch (error) {
    return { name: 'disk', state: 'problem', text: (error as Error).message.replace(directory, dataDir) }
  } finally {
    watch.stop()
  }
  const ms = times.sort((a, b) => a - b)[2] ?? 0
  return ms > SLOW_SYNC_MS
    ? {
        name: 'disk',
        state: 'warning',
        text: `a sync takes ${ms.toFixed(1)} ms: calls that change state will be slow here`,
      }
    : { name: 'disk', state: 'ok', text: `a sync takes ${ms.toFixed(1)} ms` }
}

/** Undefined unless the directory is from before mesh version 2, and waits for its upgrade. */
async function checkOldFormat(dataDir: string): Promise<DoctorCheck | undefined> {
  const name = 'data directory'
  const text = await refuseOtherOrOldFormat(dataDir).catch((error: Error) => error.message)
  if (text === undefined) return undefined
  const { refuseWithoutKeys } = await import('../node/peer/directory/upgrade.ts')
  return refuseWithoutKeys(dataDir).then(
    () => ({ name, state: 'warning', text }),
    (error: Error) => ({ name, state: 'problem', text: error.message }),
  )
}

/** Says nothing if all files are sound. */
async function checkFiles(dataDir: string): Promise<readonly DoctorCheck[]> {
  const name = 'files'
  try {
    const { findingsIn } = await import('../node/peer/directory/findings.ts')
    return (await findingsIn(dataDir)).map(({ heals, text }) => ({
      name,
      state: heals ? 'warning' : 'problem',
      text,
    }))
  } catch (error) {
    return [{ name, state: 'problem', text: (error as Error).message }]
  }
}

/** Peers with the most missing links are shown first. */
const MAX_LINES = 10

/** Checks which peers reach each other, according to the peer in the data directory. */
async function checkLinks(peer: ControlClient): Promise<readonly DoctorCheck[]> {
  const check = (state: DoctorCheck['state'], text: string): DoctorCheck => ({ name: 'links', state, text })
  let status: NodeStatus
  try {
    status = await peer.send('GET /v1/status')
  } catch (error) {
    const { code, message } = error as ControlError
    if (code === 'DATA_DIR_OTHER_FORMAT') return [] // checkDataDir has said so.
    return [
      code === 'NOT_RUNNING'
        ? check(
            'ok',
            'no peer runs in the data directory. While one runs, this line says which peers reach each other',
          )
        : check('warning', message),
    ]
  }
  const { name, members, missingLinks, relayedLinks } = status
  const relays = relaysInSentences(relayedLinks).map(({ text, onlyRelay }) =>
    check(onlyRelay ? 'warning' : 'ok', text),
  )
  const texts = inSentences(missingLinks)
  const more = texts.length - MAX_LINES
  if (texts.length === 0)
    return [
      check('ok', members === 1 ? `${name} is alone in its mesh` : `all ${members} peers reach each other`),
      ...relays,
    ]
  return [
    ...texts.slice(0, MAX_LINES),
    ...(more > 0 ? [`and ${more} more: "mesh status --json" has them`] : []),
  ]
    .map((text) => check('warning', text))
    .concat(relays)
}
