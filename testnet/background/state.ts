// The directory of a testnet in the background, and which supervisor owns it.
//
// - [testnet-starts-empty] A testnet begins only in an empty directory, so everything in it belongs to the testnet and
//   may be removed.
// - [one-supervisor] One supervisor creates `testnet.json` exclusively, and owns the directory from then on.
// - [remove-only-own-files] Only files that a testnet makes are removed. If somebody else put files there, they stay,
//   and so does the directory.

import {
  mkdirSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  realpathSync,
  rmdirSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { integer, object, text } from '../../checkpoint/shapes.ts'
import { readLocation, removeLocation } from '../../node/ops/control/location.ts'

/** The content of `testnet.json`. */
export interface TestnetFile {
  /** Of the supervisor. */
  readonly pid: number
  /** The number of peers. */
  readonly peers: number
  /** URL of the module with their actors. */
  readonly actors: string
}
const content = object<TestnetFile>({ pid: integer(1), peers: integer(1), actors: text() })

const fileOf = (dir: string): string => join(dir, 'testnet.json')
export const supervisorLog = (dir: string): string => join(dir, 'supervisor.log')
export const peerDir = (dir: string, number: number): string => join(dir, `peer-${number}`)
export const peerLog = (dir: string, number: number): string => join(dir, `peer-${number}.log`)

/** Undefined if the directory has no testnet. */
export function readTestnet(dir: string): TestnetFile | undefined {
  try {
    return content(JSON.parse(readFileSync(fileOf(dir), 'utf8')))
  } catch {
    return undefined
  }
}

/** Names of files in the directory, except the log into which a supervisor prints from its very start. */
export function strangersIn(dir: string): readonly string[] {
  try {
    return readdirSync(dir).filter((name) => name !== 'supervisor.log')
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return []
    throw error
  }
}

/** [one-supervisor]. False if another supervisor has just claimed the directory. */
export function claim(dir: string, file: TestnetFile): boolean {
  mkdirSync(dir, { recursive: true, mode: 0o700 })
  try {
    writeFileSync(fileOf(dir), `${JSON.stringify(file)}\n`, { flag: 'wx', mode: 0o600 })
    return true
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EEXIST') return false
    throw error
  }
}

/** [remove-only-own-files]. For a testnet whose supervisor is gone or about to end. */
export function removeTestnet(dir: string): void {
  const { peers = 0 } = readTestnet(dir) ?? {}
  for (let number = 0; number < peers; number++) {
    killFrozen(peerDir(dir, number))
    rmSync(peerDir(dir, number), { recursive: true, force: true, maxRetries: 3 })
    rmSync(peerLog(dir, number), { force: true })
  }
  removeLocation(dir)
  rmSync(supervisorLog(dir), { force: true })
  rmSync(fileOf(dir), { force: true })
  try {
    rmdirSync(dir)
  } catch {
    // The directory has other people's files.
  }
}

/**
 * A peer that was frozen when its supervisor was killed is still there. It is recognized by its open files, never by
 * its process ID alone.
 */
function killFrozen(dir: string): void {
  const pid = readLocation(dir)?.pid
  if (pid === undefined) return
  const descriptors = `/proc/${pid}/fd`
  try {
    const isIts = readdirSync(descriptors).some((fd) =>
      readlinkSync(join(descriptors, fd)).startsWith(`${realpathSync(dir)}/`),
    )
    if (isIts) process.kill(pid, 'SIGKILL')
  } catch {
    // The process is gone, or the system does not say.
  }
}
