// After a crash, puts the blocks of the write-ahead file into hypercore if they are missing there.

import type { LogKey } from '../mesh-types.ts'
import { InvalidProofError } from './errors.ts'
import type { HypercoreLogs } from './hypercore-logs.ts'
import { decodeProof, type Proof } from './hypercore-proof.ts'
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
  for (const [log, run] of blocks) await extend(logs, Buffer.from(log, 'hex'), run)
}

/**
 * Adds those of the blocks that continue the log. Gaps are normal: a power failure can take a large block, which is not
 * in the file. Whether the log is long enough then is for the caller to judge (lengths-file.ts).
 */
async function extend(logs: HypercoreLogs, key: Buffer, proofs: readonly Buffer[]): Promise<void> {
  let open = await logs.find(key)
  try {
    const run: Proof[] = []
    for (const proof of proofs.map(decodeProof))
      if (proof.blockNumber === (open?.length ?? 0) + run.length) run.push(proof)
    const last = run.at(-1)
    if (last === undefined) return
    open ??= await logs.adopt(key, last)
    open.ingest(run)
    await open.settle()
  } catch (error) {
    if (!(error instanceof InvalidProofError)) throw error
  } finally {
    await open?.close()
  }
}
