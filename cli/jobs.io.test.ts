import { expect, onTestFinished, test } from 'vitest'
import { CLOSE } from '../node/api/close.ts'
import { Actor, createNode } from '../node/index.ts'
import { cli, fakeNode, tempDir } from './test-support/run-cli.ts'

class Reports extends Actor {
  static readonly options = { retry: { attempts: 1 } }
  make(): void {
    throw new Error('no paper')
  }
}

test('jobs lists them, runs one, and shows how that has ended', async () => {
  const dataDir = tempDir()
  const jobs = { leap: { cron: '0 3 29 2 *', timeZone: 'UTC', actor: 'Reports', method: 'make' } }
  const node = await createNode({ dataDir, actors: { Reports }, jobs, control: true })
  onTestFinished(() => node[CLOSE]())
  const mesh = (line: string) => cli(line.split(' '), { env: { MESH_DATA_DIR: dataDir } })
  const listed = async () => (await mesh('jobs')).out
  expect(await listed()).toMatch(
    /^leap: Reports\/leap.make\n +schedule +0 3 29 2 \* \(UTC\)\n +next time +\d+-02-29T03.*\n +last run +none/,
  )
  expect(await mesh('jobs run leap')).toMatchObject({ code: 0 })
  await expect.poll(listed, { timeout: 20_000 }).toMatch(/failed: .*no paper/)
  expect(await mesh('jobs run lap')).toMatchObject({ code: 2, err: expect.stringContaining('leap') })
  expect(await mesh('jobs run')).toMatchObject({ code: 2 })
  expect((await cli(['jobs'], { node: await fakeNode() })).out).toBe('no running host declares a job\n')
})
