// A small run of the rig for power cuts. `npm run test:power` is the full one.

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { expect, onTestFinished, test } from 'vitest'
import { cutsIn } from './cuts.ts'
import { FILE_SYSTEMS, missingFor } from './needs.ts'
import { STORIES } from './stories.ts'

const canRun = missingFor(FILE_SYSTEMS).length === 0

function startRig(...args: string[]) {
  const rig = spawn(process.execPath, [join(import.meta.dirname, 'main.ts'), ...args], {
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  onTestFinished(() => void rig.kill('SIGKILL'))
  return { rig, printed: text(rig.stdout), ended: once(rig, 'close') }
}

/** The contents of those files that can be read. Processes and devices come and go while we look. */
function readEach(folder: string, file: string): string[] {
  return readdirSync(folder).flatMap((name) => {
    try {
      return [readFileSync(join(folder, name, file), 'utf8')]
    } catch {
      return []
    }
  })
}

const loopDevices = (): string[] =>
  readEach('/sys/block', 'loop/backing_file').filter((path) => path.includes('/disk-'))
const processes = (): string[] =>
  readEach('/proc', 'cmdline').filter(
    (line) => line.includes(import.meta.dirname) || line.includes('/run/disk-'),
  )

test.runIf(canRun)(
  'no answered call is lost on any file system, but the controls lose some',
  async () => {
    const { printed, ended } = startRig('--images', '3', '--cuts', '0')
    const output = (await printed).trim().split('\n')
    const images = 3 * STORIES.length * FILE_SYSTEMS.length
    expect(output.at(-1), output.join('\n')).toBe(`${images} crash images, 0 cuts, 6 controls, 0 faults`)
    expect(await ended).toEqual([0, null])
    expect([...loopDevices(), ...processes()]).toEqual([])
  },
  900_000,
)

test.runIf(canRun)(
  'a cluster comes back from a cut in each story',
  async () => {
    const { printed } = startRig('--on', 'ext4', '--images', '0', '--cuts', '1')
    const output = (await printed).trim().split('\n')
    const cuts = STORIES.filter(({ isAlone }) => !isAlone).reduce((sum, story) => sum + cutsIn(story, 1), 0)
    expect(output.at(-1), output.join('\n')).toBe(`0 crash images, ${cuts} cuts, 2 controls, 0 faults`)
  },
  900_000,
)

test.runIf(canRun)('[rig-leaves-nothing] even if it is killed while its disks are mounted', async () => {
  const { rig, ended } = startRig('--on', 'ext4')
  await expect.poll(() => loopDevices().length, { timeout: 90_000 }).toBe(3)
  expect(processes()).not.toEqual([])
  rig.kill('SIGKILL')
  await ended
  await expect.poll(() => [...loopDevices(), ...processes()]).toEqual([])
})
