// Runs the model checker Spin on a model of this folder, for a test.

import { execFile, spawnSync } from 'node:child_process'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { onTestFinished, type TestContext } from 'vitest'

const hasTools = ['spin', 'gcc'].every((tool) => spawnSync(tool, ['-V']).error === undefined)

export const skipWithoutTools = ({ skip }: TestContext): void =>
  skip(!hasTools, 'needs spin and gcc: apt-get install spin gcc')

/** Spin's report of a search that ends at the first broken assertion. A small model is done sooner with `-O0`. */
export async function search(model: string, fault: string, optimize: '-O0' | '-O1'): Promise<string> {
  const cwd = await mkdtemp(join(tmpdir(), 'mesh-model-'))
  const ended = new AbortController()
  onTestFinished(() => {
    ended.abort()
    return rm(cwd, { recursive: true })
  })
  const run = (program: string, ...args: string[]) =>
    promisify(execFile)(program, args, { cwd, signal: ended.signal })
  await run('spin', `-DFAULT=${fault}`, '-a', join(import.meta.dirname, model))
  await run('gcc', optimize, '-DSAFETY', '-DNOREDUCE', '-o', 'pan', 'pan.c')
  // -E: a process may wait for ever. -b: a search that is cut short by its depth is an error.
  return (await run('./pan', '-E', '-b', '-n', '-w22')).stdout
}
