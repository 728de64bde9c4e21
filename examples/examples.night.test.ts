// Runs each example like a user.

import { type ChildProcess, execFile, spawn } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, onTestFinished, test, vi } from 'vitest'
import { initialWeights, learn, lossOf } from './model.ts'

const path = (name: string): string => fileURLToPath(new URL(name, import.meta.url))

function runProgram(argv: readonly string[]): Promise<string> {
  return new Promise((resolve, reject) => {
    execFile(process.execPath, argv, { timeout: 50_000 }, (error, out, err) =>
      error === null ? resolve(out) : reject(new Error(`${error.message}\n${out}${err}`)),
    )
  })
}

test('immortal-actor.ts: the training goes on through kill -9 of its host, to the loss of a plain loop', async () => {
  const weights = initialWeights()
  for (let step = 0; step < 2000; step++) learn(weights, step)
  const out = await runProgram([path('./immortal-actor.ts')])
  const [, killed] = /^kill -9 of (peer-\d)$/m.exec(out)!
  const progress = [...out.matchAll(/^(peer-\d): step (\d+)/gm)]
  const steps = progress.map(([, , step]) => Number(step))
  expect(steps).toEqual(steps.toSorted((a, b) => a - b))
  expect(progress.some(([, peer, step]) => peer !== killed && Number(step) < 2000)).toBe(true)
  expect(out).toContain(`one call, one answer: loss ${lossOf(weights)}\n`)
})

test('worker-controller.ts: a kill of the controller’s host does not change the result', async () => {
  expect(await runProgram([path('./worker-controller.ts')])).toMatch(
    /^undisturbed: loss (0\.000\d+)\nkill -9 of .*\ndisturbed: {3}loss \1\n$/,
  )
})

test('http-app.ts: a cart survives kill -9 of one of three instances', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'http-app-'))
  onTestFinished(() => rmSync(dir, { recursive: true, force: true }))
  const instance = async (name: string, invite?: string): Promise<{ child: ChildProcess; url: string }> => {
    const env = {
      ...process.env,
      DATA_DIR: join(dir, name),
      PORT: '0',
      ...(invite !== undefined && { INVITE: invite }),
    }
    const child = spawn(process.execPath, [path('./http-app.ts')], {
      env,
      stdio: ['ignore', 'pipe', 'inherit'],
    })
    onTestFinished(() => void child.kill('SIGKILL'))
    let out = ''
    child.stdout.on('data', (chunk: Buffer) => {
      out += chunk
    })
    const port = await vi.waitFor(
      () => /"port":(\d+)/.exec(out)?.[1] ?? Promise.reject(new Error(out)),
      30_000,
    )
    return { child, url: `http://127.0.0.1:${port}` }
  }
  const get = async (url: string): Promise<unknown> => (await fetch(url)).json()

  const a = await instance('a')
  const { invite } = JSON.parse(
    await runProgram([
      path('../bin/mesh.mjs'),
      'members',
      'invite',
      '--uses',
      '2',
      '--data-dir',
      join(dir, 'a'),
      '--json',
    ]),
  ) as { invite: string }
  const b = await instance('b', invite)
  const c = await instance('c', invite)
  for (const { url } of [a, b, c])
    await vi.waitFor(
      async () => expect(await get(`${url}/health`)).toMatchObject({ admitted: true, members: 3 }),
      30_000,
    )

  const add = (url: string, body: unknown): Promise<Response> =>
    fetch(`${url}/carts/42`, { method: 'POST', body: JSON.stringify(body) })
  expect(await (await add(a.url, { sku: 'A1', n: 2 })).json()).toEqual({ A1: 2 })
  expect(await (await add(b.url, { sku: 'B7', n: 1 })).json()).toEqual({ A1: 2, B7: 1 })
  expect((await add(c.url, { sku: 'B7', n: -1 })).status).toBe(400)

  const hosts = await Promise.all(
    [a, b, c].map(async (each) => ({
      each,
      here: (await get(`${each.url}/health`)) as { actorsHere: number },
    })),
  )
  const host = hosts.find(({ here }) => here.actorsHere === 1)!.each
  host.child.kill('SIGKILL')
  const [survivor, other] = [a, b, c].filter((each) => each !== host)
  expect(await get(`${survivor!.url}/carts/42`)).toEqual({ A1: 2, B7: 1 })
  expect(await (await add(other!.url, { sku: 'A1', n: 1 })).json()).toEqual({ A1: 3, B7: 1 })
})
