// Runs the example search/ as its README says, with the real model, through a cancellation, two kills and a deployment.
// It installs from the npm registry, and downloads the model from the Hugging Face Hub.

import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest'
import { ROOT } from '../test/package/install.ts'
import type { BackgroundStatus } from '../testnet/background/wire.ts'
import type { DeployStep } from '../testnet/deploy.ts'
import { edit, installExample, npm } from './test-support/tracker.ts'

const JOB = 'mesh:pool-jobs/passages'
const LONG_MS = 1_200_000
const PATIENCE = { timeout: 400_000, interval: 250 }

const PRINT = `const print = ({ file, line, text }, vector) =>
  console.log(JSON.stringify([file, line, text, Buffer.from(vector.slice().buffer).toString('hex')]))`

/** Has neither the mesh nor the example's model.ts. */
const PLAIN_SCRIPT = `import { passagesIn } from './passages.ts'
${PRINT}
process.env.ORT_DISABLE_TELEMETRY = '1'
const { pipeline } = await import('@huggingface/transformers')
const model = await pipeline('feature-extraction', 'Xenova/all-MiniLM-L6-v2', { dtype: 'fp32', session_options: { intraOpNumThreads: 1 } })
for (const passage of passagesIn('texts', () => {}))
  print(passage, (await model(passage.text, { pooling: 'mean', normalize: true })).data)`

const LIBRARY_SCRIPT = `import { inMesh } from './script.ts'
import { Library } from './server.ts'
${PRINT}
await inMesh(async (node) => {
  for (const entry of await node.actor(Library, 'main').search(new Float32Array(384), Infinity)) print(entry, entry.vector)
})`

/**
 * Each text takes as long as the file `pace-ms` says, so that the job outlasts the faults.
 * While the file `busy` exists, a worker spends that time in native calls, and otherwise asleep.
 */
const SLOW_WORK = `const { existsSync, readFileSync } = await import('node:fs')
    const { setTimeout: sleep } = await import('node:timers/promises')
    const start = Date.now()
    while (Date.now() - start < Number(readFileSync(import.meta.dirname + '/pace-ms', 'utf8')))
      await (existsSync(import.meta.dirname + '/busy') ? embed(text) : sleep(100))
    return embed(text)`
/** Short enough for a peer that leaves to finish its inputs. */
const DURING_FAULTS_MS = 10_000

const folder = mkdtempSync(join(tmpdir(), 'search-'))
let project: string

beforeAll(async () => {
  project = await installExample(folder, 'search')
}, LONG_MS)
afterAll(() => rmSync(folder, { recursive: true, force: true, maxRetries: 3 }), LONG_MS)

async function node(...args: string[]): Promise<string> {
  return (await promisify(execFile)(process.execPath, args, { cwd: project, maxBuffer: Infinity })).stdout
}
const mesh = (line: string): Promise<string> =>
  node('node_modules/actor-mesh/bin/mesh.mjs', ...line.split(' '))
const ask = async (line: string) => JSON.parse(await mesh(`${line} --json --data-dir mesh-testnet/peer-0`))
const linesOf = async (script: string): Promise<string[]> =>
  (await node('--input-type=module', '--eval', script)).trim().split('\n').sort()

const setPace = (ms: number): void => writeFileSync(join(project, 'pace-ms'), String(ms))

/** Starts an npm script that embeds the folder `texts`. */
function embedWith(script: string) {
  const child = spawn('npm', ['run', script, '--', 'texts'], { cwd: project, detached: true })
  let printed = ''
  for (const stream of [child.stdout, child.stderr])
    stream.on('data', (text) => {
      printed += text
    })
  const ended = once(child, 'close').then(([code]) => ({ code, printed }))
  onTestFinished(() => {
    if (child.exitCode === null) process.kill(-child.pid!, 'SIGKILL')
  })
  const done = (): number => Number(printed.match(/(?<=\] )\d+(?=\/)/g)?.at(-1) ?? 0)
  async function goesOn(): Promise<void> {
    const goal = done() + 6
    setPace(1000)
    await vi.waitFor(() => expect(done(), printed).toBeGreaterThanOrEqual(goal), PATIENCE)
    setPace(DURING_FAULTS_MS)
  }
  return { ended, goesOn }
}

/** The peers' process IDs. A testnet restarts no peer by itself. */
async function runningPeers(): Promise<unknown[]> {
  const { peers }: BackgroundStatus = JSON.parse(await mesh('testnet ls --json'))
  expect(peers.map((peer) => peer.process)).toEqual(['running', 'running', 'running'])
  return peers.map(({ pid }) => pid)
}

test('its types fit, and its own tests pass', async () => {
  await node(join(ROOT, 'node_modules/.bin/tsc'))
  await npm(project, ['test'])
})

test.each([
  [['run', 'embed', '--', 'nowhere'], 'nowhere is no folder'],
  [['run', 'search'], 'Ask something'],
  [['run', 'search', '--', 'anything'], 'Start them with "npm start"'],
])('npm %j says what is missing', async (args, message) => {
  await expect(npm(project, args)).rejects.toThrow(message)
})

test("its vectors equal a plain script's through a cancellation, two kills and a deployment, and no other peer ends", {
  timeout: LONG_MS,
}, async () => {
  cpSync(join(ROOT, 'docs/operating'), join(project, 'texts/operating'), { recursive: true })
  writeFileSync(
    join(project, 'texts/bread.txt'),
    '\ufeffKnead the dough.\r\nBake the loaf \x1b[2Jfor an hour.',
  )
  writeFileSync(join(project, 'texts/empty.txt'), '')
  edit(join(project, 'server.ts'), 'work(text', 'async work(text')
  edit(join(project, 'server.ts'), 'return embed(text)', SLOW_WORK)
  onTestFinished(async () => void (await npm(project, ['stop'])), LONG_MS)

  writeFileSync(join(project, 'busy'), '')
  const first = embedWith('start')
  await first.goesOn()
  const firstPeers = await runningPeers()
  await ask('pool passages --cancel')
  expect(await first.ended).toEqual({ code: 1, printed: expect.stringContaining('The job was cancelled') })

  rmSync(join(project, 'busy'))
  const second = embedWith('embed')
  await second.goesOn()
  expect(await runningPeers()).toEqual(firstPeers)

  const hostOf = async (actor: string): Promise<number> =>
    Number((await ask(`explain ${actor}`)).status.peer.name.replace('peer-', ''))
  async function kill(peer: number): Promise<void> {
    await ask('wait --for replicas-ok --timeout 4m')
    const others = (await runningPeers()).toSpliced(peer, 1)
    await mesh(`testnet kill ${peer}`)
    await second.goesOn()
    await mesh(`testnet start ${peer}`)
    expect((await runningPeers()).toSpliced(peer, 1)).toEqual(others)
  }
  const workerHosts = await Promise.all([0, 1, 2].map((n) => hostOf(`Embedder/pool-${n}`)))
  expect(workerHosts.toSorted()).toEqual([0, 1, 2])
  const jobHost = await hostOf(JOB)
  await kill(workerHosts.find((host) => host !== jobHost)!)
  await kill(await hostOf(JOB))

  edit(join(project, 'server.ts'), 'return embed(text)', 'return await embed(text)')
  const { deployed }: { deployed: DeployStep[] } = JSON.parse(await mesh('testnet deploy --json'))
  expect(deployed.map(({ handedOver }) => handedOver)).toEqual([true, true, true])
  const lastPeers = await runningPeers()
  await second.goesOn()
  setPace(0)

  const { code, printed } = await second.ended
  expect(code, printed).toBe(0)
  const expected = await linesOf(PLAIN_SCRIPT)
  expect(await linesOf(LIBRARY_SCRIPT)).toEqual(expected)
  // The cancelled job has left vectors in the library, so only this count shows that the new job gave each result once.
  expect(printed).toContain(`Stored ${expected.length} new vectors`)
  expect(printed).toContain('Skipped empty.txt: it is empty')
  expect(printed).toMatch(/Skipped operating\/dash-dark\.png: it is binary/)

  const found = await npm(project, ['run', '--silent', 'search', '--', 'how do I make bread?'])
  expect(found).toMatch(/^bread\.txt:1 \(0\.\d\d\)\nKnead the dough\. Bake the loaf \[2Jfor an hour\.\n/)
  expect(await runningPeers()).toEqual(lastPeers)
})
