import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { CLOSE } from '../node/api/close.ts'
import { createNode, PoolWorker } from '../node/index.ts'
import { type CliSetup, cli, startCli, tempDir } from './test-support/run-cli.ts'

const SOON = { timeout: 20_000 }
const NO_LOG = { debug() {}, info() {}, warn() {}, error() {}, fatal() {} }

async function startMesh() {
  const gate = Promise.withResolvers<void>()
  const faults = { isMended: false }
  class Echo extends PoolWorker {
    async work(input: unknown): Promise<unknown> {
      if (input === 'slow') await gate.promise
      if (String(input).startsWith('bad') && !faults.isMended) throw new RangeError('no \u001b[2Jecho')
      return input
    }
  }
  const cwd = tempDir()
  const dataDir = join(cwd, 'data')
  const node = await createNode({ dataDir, actors: { Echo }, control: true, logger: NO_LOG })
  onTestFinished(() => {
    gate.resolve()
    return node[CLOSE]()
  })
  const setup = { env: { MESH_DATA_DIR: dataDir }, cwd }
  const mesh = (line: string, more: CliSetup = {}) => cli(line.split(' '), { ...setup, ...more })
  const start = (line: string, more: CliSetup = {}) => startCli(line.split(' '), { ...setup, ...more })
  const valuesOf = async (line: string): Promise<unknown[]> =>
    (await mesh(line)).out
      .split('\n')
      .filter(Boolean)
      .map((text) => JSON.parse(text))
      .sort((a, b) => a.index - b.index)
      .map(({ value }) => value)
  return { node, cwd, gate, faults, mesh, start, valuesOf }
}

test('a job is submitted without waiting, listed, followed, and read', async () => {
  const { gate, mesh, start, valuesOf } = await startMesh()
  expect((await mesh('pool')).out).toContain('no pool has a job')
  const inputs = ['slow', { $bigint: '12' }, { $Float32Array: [1.5] }]
  const input = inputs.map((each) => JSON.stringify(each)).join('\n')
  expect(await mesh('submit Echo --name march --workers 2', { input })).toMatchObject({
    code: 0,
    out: expect.stringMatching(/^march has 3 inputs for 2 workers\n +mesh pool march +#/),
  })
  expect((await mesh('pool')).out).toMatch(/\nmarch +2 × Echo +running +\d +0 +3 /)
  expect(JSON.parse((await mesh('pool --json')).out)).toMatchObject([{ name: 'march', total: 3 }])

  const left = start('pool march')
  const bar = start('pool march', { isErrTty: true })
  await expect.poll(left.err, SOON).toMatch(/^\d of 3 done, .*\n$/)
  await expect.poll(bar.err, SOON).toMatch(/[█░]{20} \d of 3 done/)
  left.signal()
  expect(await left.exit).toBe(130)
  expect(left.err()).toContain('only the wait has ended. march goes on')
  gate.resolve()
  expect(await bar.exit).toBe(0)
  expect(bar.out()).toMatch(/^march has finished: 3 of 3 done/)

  expect(await valuesOf('pool march --results')).toEqual(inputs)
  expect((await mesh('pool march --remove')).code).toBe(2)
  expect((await mesh('pool march --remove --yes')).code).toBe(0)
  expect((await mesh('pool march')).code).toBe(12)
})

test('[results-outlast-their-reading]: only --take forgets results, once they are written', async () => {
  const { node, mesh, start, valuesOf } = await startMesh()
  await mesh('submit Echo --name march', { input: '1\n2\n' })
  expect(await valuesOf('pool march --results')).toEqual([1, 2])
  const flushed = Promise.withResolvers<void>()
  const take = start('pool march --take', { flushed: flushed.promise })
  await expect.poll(take.out, SOON).toContain('"value"')
  expect(await valuesOf('pool march --results')).toEqual([1, 2])
  flushed.resolve()
  expect(await take.exit).toBe(0)
  expect(await node.admin.pools.progress('march')).toMatchObject({ done: 2, unread: 0 })
  expect(await mesh('pool march --results')).toMatchObject({
    code: 1,
    out: '',
    err: expect.stringContaining('2 results were taken before'),
  })
  expect((await mesh('pool march --take')).code).toBe(0)
})

test('a --take that another reader overtakes does not claim that nothing was done', async () => {
  const { node, mesh, start } = await startMesh()
  const hasPage = Promise.withResolvers<void>()
  async function* input(): AsyncGenerator<Buffer> {
    yield Buffer.from('1\n')
    await hasPage.promise
    yield Buffer.from('2\n')
  }
  const submit = start('submit Echo --name march', { input: input() })
  await expect.poll(() => node.admin.pools.list(), SOON).toMatchObject([{ done: 1 }])
  const flushed = Promise.withResolvers<void>()
  const slow = start('pool march --take', { flushed: flushed.promise })
  await expect.poll(slow.out, SOON).toContain('"value"')
  hasPage.resolve()
  await submit.exit
  expect((await mesh('pool march --take')).code).toBe(0)
  flushed.resolve()
  expect(await slow.exit).toBe(1)
  expect(slow.err()).toContain('another reader has taken')
})

test('failed inputs are listed with worker and error, and can be retried or skipped', async () => {
  const { faults, mesh, valuesOf } = await startMesh()
  for (const name of ['march', 'april'])
    await mesh(`submit Echo --text --name ${name}`, { input: 'good\nbad\u001b[31m\n' })
  const followed = await mesh('pool march')
  expect(followed).toMatchObject({ code: 1, out: expect.stringContaining('1 of 2 done, 1 failed') })
  const { out } = await mesh('pool march --failed')
  expect(out).toMatch(/^RangeError: Echo\/pool-0 failed on input 1 \('bad\\x1B\[31m'\): no \?\[2Jecho\n$/)
  expect(followed.out).toContain(out)
  expect(JSON.parse((await mesh('pool march --failed --json')).out)).toMatchObject([
    { index: 1, input: 'bad\u001b[31m', error: { name: 'RangeError' } },
  ])
  expect((await mesh('pool april')).code).toBe(1)
  expect((await mesh('pool april --skip --yes')).code).toBe(0)
  expect((await mesh('pool april --failed')).out).toBe('april keeps no failed input\n')

  faults.isMended = true
  expect((await mesh('pool march --retry')).out).toContain('march tries 1 input again')
  expect(await valuesOf('pool march --results')).toEqual(['good', 'bad\u001b[31m'])
})

test('a cancelled job ends the commands that follow it', async () => {
  const { mesh, start } = await startMesh()
  const { out } = await mesh('submit Echo --text --name=-a;b', { input: 'slow' })
  expect(out).toContain("mesh pool --cancel -- '-a;b'")
  const follower = start('pool --results -- -a;b')
  expect((await mesh('pool --cancel -- -a;b')).out).toMatch(/^-a;b is cancelled: 0 of 1 done/)
  expect(await follower.exit).toBe(1)
})

test('a file is read as people save it, and a wrong one submits nothing', async () => {
  const { node, cwd, mesh, valuesOf } = await startMesh()
  const submit = (content: string | Buffer, flags = '') => {
    writeFileSync(join(cwd, 'in'), content)
    return mesh(`submit Echo in --name march${flags}`)
  }
  const wrong: [string | Buffer, string][] = [
    ['1\n2\nthree\n', 'line 3: it is not JSON'],
    ['[1e999]', 'line 1: 1e999 has more digits'],
    ['{"id":9007199254740993}', 'line 1: 9007199254740993 has more digits'],
    ['{"$data":1}', 'line 1: "$data" is not a tag'],
    [Buffer.from('1\n"é"\n', 'latin1'), 'line 2: it is not text in UTF-8'],
    ['{"at":{"$date":"04.03.2030"}}', 'line 1: a "$date" is wrong, at at.$date'],
    ['1\r2\r', 'line 1: it has a carriage return'],
  ]
  for (const [content, said] of wrong)
    expect(await submit(content)).toMatchObject({ code: 2, err: expect.stringContaining(said) })
  expect((await mesh('submit Ecko --name march', { input: '1' })).code).toBe(1)
  expect(await node.admin.pools.list()).toEqual([])
  await submit(Buffer.from('\ufeff12\r\n\r\n "é" \u2028\r\nlast', 'utf16le'), ' --text')
  expect(await valuesOf('pool march --results')).toEqual(['12', ' "é" \u2028', 'last'])
})

test('a pipe is submitted as it comes, and a broken one goes on without counting an input twice', async () => {
  const { node, mesh, start, valuesOf } = await startMesh()
  const hasResult = Promise.withResolvers<void>()
  async function* input(): AsyncGenerator<Buffer> {
    yield Buffer.from('1\n2')
    await hasResult.promise
    yield Buffer.from('0\n')
    yield Buffer.from('oops\n')
  }
  const first = start('submit Echo --name march', { input: input() })
  await expect.poll(() => node.admin.pools.list(), SOON).toMatchObject([{ done: 1, hasAllInputs: false }])
  hasResult.resolve()
  expect(await first.exit).toBe(1)
  expect(first.err()).toMatch(/line 3: .* submit the inputs again from the first, with --name march/)
  expect((await mesh('submit Echo --name march', { input: '1\n20\n3\n' })).code).toBe(0)
  expect(await valuesOf('pool march --results')).toEqual([1, 20, 3])
  expect((await mesh('submit Echo --name march', { input: '4\n5\n6\n' })).code).toBe(2)
})
