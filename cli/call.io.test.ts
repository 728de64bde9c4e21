import { execFileSync } from 'node:child_process'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, onTestFinished, test, vi } from 'vitest'
import { CLOSE } from '../node/api/close.ts'
import { Actor, createNode, MeshError } from '../node/index.ts'
import { serveNode } from '../node/ops/control/serve.ts'
import { cli, fakeNode, startCli, tempDir } from './test-support/run-cli.ts'

class Climber extends Actor {
  static readonly options = { retry: { attempts: 1 }, methods: { height: { read: true } } }
  override state = { height: 0 }
  async climb(to: number): Promise<number> {
    if (this.state.height >= to) return this.state.height
    await sleep(5)
    this.state.height += 1
    return this.checkpoint()
  }
  height(): number {
    return this.state.height
  }
  slip(): void {
    throw new RangeError('no hold')
  }
  async belay(other: string): Promise<void> {
    await this.context.actor(Climber, other).slip()
  }
}

const SOON = { timeout: 20_000 }

async function startMesh() {
  const dataDir = tempDir()
  const logger = { debug() {}, info() {}, warn() {}, error() {}, fatal() {} }
  const node = await createNode({ dataDir, actors: { Climber }, control: true, logger })
  onTestFinished(() => node[CLOSE]())
  const setup = { env: { MESH_DATA_DIR: dataDir } }
  const isRunning = async (name: string): Promise<boolean> =>
    (await node.admin.actors.explain(Climber, name)).calls?.running.length === 1
  return {
    node,
    isRunning,
    start: (...argv: string[]) => startCli(argv, setup),
    mesh: (...argv: string[]) => cli(argv, setup),
  }
}

test('Ctrl-C cancels a call, and advises commands that are safe to paste', async () => {
  const { node, start, isRunning } = await startMesh()
  const name = "o'hara; echo ran"
  const call = start('call', `Climber/${name}`, 'climb', '1e9')
  await expect.poll(() => node.actor(Climber, name).height(), SOON).toBeGreaterThan(0)
  call.signal()
  await expect.poll(() => isRunning(name), SOON).toBe(false)
  expect(await call.exit).toBe(130)
  expect(call.err()).toContain('.climb is cancelled, but may have taken effect')
  const advice = call.err().split('\n')[1]
  const words = execFileSync('sh', ['-c', `mesh() { printf '%s\\n' "$@"; }; ${advice}`], { encoding: 'utf8' })
  expect(words).toBe(`explain\nClimber/${name}\n`)
})

test('Ctrl-C before the call has reached the node still cancels it', async () => {
  const { start } = await startMesh()
  const call = start('call', 'Climber/ada', 'climb', '1e9', '--json')
  while (!call.signal()) await sleep(0)
  expect(await call.exit).toBe(130)
  expect(JSON.parse(call.err()).error).toMatchObject({ code: 'CALL_CANCELLED', executed: expect.any(String) })
})

test('a call that ends in spite of Ctrl-C prints its result, and a second Ctrl-C leaves at once', async () => {
  const node = await fakeNode()
  const answer = Promise.withResolvers<number>()
  const onCall = vi.fn(() => answer.promise)
  node.onCall = onCall
  const call = startCli(['call', 'A/a', 'm', '--data-dir', node.dataDir])
  await expect.poll(() => onCall.mock.calls.length, SOON).toBe(1)
  await expect.poll(() => call.signal() && call.exits, SOON).toEqual([130])
  answer.resolve(7)
  expect([await call.exit, call.out()]).toEqual([0, '7\n'])
})

test('a node that cannot cancel is not said to have cancelled', async () => {
  const dataDir = tempDir()
  const hasCall = Promise.withResolvers<void>()
  const answer = Promise.withResolvers<void>()
  const server = await serveNode(dataDir, {
    'POST /v1/call': () => {
      hasCall.resolve()
      return answer.promise
    },
  })
  onTestFinished(() => server.close().then(answer.resolve))
  const call = startCli(['call', 'A/a', 'm', '--data-dir', dataDir])
  await hasCall.promise
  call.signal()
  expect(await call.exit).toBe(130)
  expect(call.err()).toMatch(/^mesh: A\/a.m could not be cancelled, and may go on: .*older release/)
  expect(call.err()).toContain(`mesh explain A/a --data-dir ${dataDir}`)
})

test('a long method is sent, watched, stopped by a restart, and continued by a retry', async () => {
  const { node, mesh, start, isRunning } = await startMesh()
  expect(await mesh('call', '--send', 'Climber/ada', 'climb', '1e9')).toMatchObject({
    code: 0,
    out: expect.stringContaining('mesh actors restart Climber/ada'),
  })
  const watch = start('call', '--watch', 'Climber/ada', 'height')
  await expect.poll(watch.out, SOON).toMatch(/^(\d+\n){3}/)
  watch.signal()
  expect(await watch.exit).toBe(0)
  expect(await isRunning('ada')).toBe(true)

  expect((await mesh('actors', 'restart', 'Climber/ada')).code).toBe(0)
  await expect.poll(() => node.admin.deadLetters.list(), SOON).toMatchObject([{ method: 'climb' }])
  const height = await node.actor(Climber, 'ada').height()
  expect(await isRunning('ada')).toBe(false)
  await mesh('dead-letters', 'retry', '--all')
  await expect.poll(() => node.actor(Climber, 'ada').height(), SOON).toBeGreaterThan(height)

  expect(await mesh('call', '--send', 'Climer/ada', 'climb')).toMatchObject({
    code: 1,
    err: expect.stringContaining('no peer has a class Climer'),
  })
  expect((await mesh('call', '--send', '--watch', 'Climber/ada', 'height')).code).toBe(2)
})

test('the error of a nested call names the actor that has thrown it', async () => {
  const { mesh } = await startMesh()
  expect((await mesh('call', 'Climber/ada', 'slip')).err).toBe('mesh: RangeError: no hold\n')
  const error = 'RangeError: no hold (thrown in Climber/bob)'
  expect((await mesh('call', 'Climber/ada', 'belay', 'bob')).err).toBe(`mesh: ${error}\n`)
  const { err } = await mesh('call', 'Climber/ada', 'belay', 'bob', '--json')
  expect(JSON.parse(err).error.actor).toBe('Climber/bob')
  await mesh('call', '--send', 'Climber/ada', 'belay', 'bob')
  await expect.poll(async () => (await mesh('dead-letters')).out, SOON).toContain(error)
})

test('a restart goes on waiting for a computation, but not for a method that hangs', async () => {
  const node = await fakeNode()
  const explained = await node.admin.actors.explain('A', 'a')
  const running = { method: 'train', forMs: 40_000, by: 'shop-1', waitsFor: [] }
  const restartBehind = (isComputing: boolean) => {
    const calls = { waiting: 0, waitingMs: 0, saving: 0, running: [{ ...running, isComputing }] }
    vi.spyOn(node.admin.actors, 'explain').mockResolvedValue({ ...explained, calls } as never)
    vi.spyOn(node.admin.actors, 'restart').mockRejectedValueOnce(new MeshError('CALL_TIMEOUT', 'too late'))
    return cli(['actors', 'restart', 'A/a'], { node })
  }
  expect(await restartBehind(true)).toMatchObject({
    code: 0,
    err: expect.stringContaining('checkpoint of train'),
  })
  expect(await restartBehind(false)).toMatchObject({ code: 10 })
})

test.each([
  ['leave', 'POST /v1/leave', 'still hands its actors over'],
  ['members remove shop-2 --yes', 'POST /v1/remove', 'removal goes on'],
  ['actors erase', 'POST /v1/erase', 'mesh actors erase --check'],
  ['actors migrate Account', 'POST /v1/migrate', 'migration goes on'],
  ['actors restart A/a', 'POST /v1/restart', 'may still be restarted'],
  ['actors restore A --at 5m --yes', 'POST /v1/restore-actors', 'goes on with the restore'],
  ['actors delete A/a --yes', 'POST /v1/delete', 'may still be deleted'],
])('Ctrl-C on mesh %s says what goes on', async (line, route, said) => {
  const dataDir = tempDir()
  const isAsked = Promise.withResolvers<void>()
  const answer = Promise.withResolvers<never>()
  const server = await serveNode(dataDir, {
    'GET /v1/status': () => ({ name: 'shop-1' }),
    [route]: () => {
      isAsked.resolve()
      return answer.promise
    },
  })
  onTestFinished(() => server.close().then(() => answer.reject(new Error('the test is over'))))
  const command = startCli(line.split(' '), { env: { MESH_DATA_DIR: dataDir }, cwd: dataDir })
  await isAsked.promise
  command.signal()
  expect(await command.exit).toBe(130)
  expect(command.err()).toContain('mesh: only the wait has ended')
  expect(command.err()).toContain(said)
})
