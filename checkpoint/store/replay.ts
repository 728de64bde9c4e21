// After a crash, puts the blocks of the write-ahead file into hypercore if they are missing there.

import type { LogKey } from '../mesh-types.ts'
import { InvalidProofError, reasonOf, StoreDamagedError } from './errors.ts'
import type { HypercoreLogs } from './hypercore-logs.ts'
import { decodeProof, verifyProofs } from './hypercore-proof.ts'
import type { Ahead } from './write-ahead-file.ts'

export async function replay(logs: HypercoreLogs, ahead: readonly Ahead[]): Promise<void> {
  const dropped = new Set<LogKey>()
  const blocks = new Map<LogKey, Buffer[]>()
  for (const { log, proof } of ahead) {
    if (proof === undefined) {
      dropped.add(log)
      blocks.delete(log)
    } else {
      const run = blocks.get(log) ?? []
      run.push(proof)
      blocks.set(log, run)
    }
  }
  for (const log of dropped) {
    const found = await logs.find(Buffer.from(log, 'hex'))
    if (found !== undefined) await logs.remove(found)
  }
  for (const [log, run] of blocks) await replayLog(logs, log, run)
}

async function replayLog(logs: HypercoreLogs, log: LogKey, proofs: readonly Buffer[]): Promise<void> {
  const key = Buffer.from(log, 'hex')
  const found = await logs.find(key)
  try {
    const run = proofs.map(decodeProof)
    const [first] = run
    if (first === undefined || (found === undefined && first.index > 0)) return
    if (found === undefined) verifyProofs(key, [first])
    const open = found ?? (await logs.adopt(key, first.publicKey))
    const newer = run.filter(({ index }) => index >= open.length)
    // A power failure can take a large block, which is not in the file. The blocks after it were not synced either.
    const gap = newer.findIndex(({ index }, i) => index !== open.length + i)
    const missing = gap === -1 ? newer : newer.slice(0, gap)
    if (missing.length > 0) open.ingest(missing)
    await open.settle()
    await open.close()
  } catch (error) {
    if (!(error instanceof InvalidProofError)) throw error
    throw new StoreDamagedError(`The newest blocks of log ${log} are damaged (${reasonOf(error)})`, error)
  }
}
