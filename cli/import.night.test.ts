// `mesh export` and `mesh import` with a state that neither a frame nor an ordinary request can carry.

import { hash } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { CLOSE } from '../node/api/close.ts'
import { Actor, createNode, type NodeOptions } from '../node/index.ts'
import { cli, tempDir } from './test-support/run-cli.ts'

class Album extends Actor {
  override state = { title: '', pictures: [] as Uint8Array[] }
  add(bytes: number): void {
    this.state.title += 'ä😀'.repeat(bytes / 100)
    this.state.pictures.push(new Uint8Array(Buffer.alloc(bytes, `picture ${this.state.pictures.length}.`)))
  }
  digest(): string {
    return hash('sha256', Buffer.concat([Buffer.from(this.state.title), ...this.state.pictures]))
  }
}

async function start(options: Partial<NodeOptions>) {
  const dataDir = tempDir()
  const logger = { debug() {}, info() {}, warn() {}, error() {}, fatal() {} }
  const node = await createNode({ control: true, logger, dataDir, ...options })
  onTestFinished(() => node[CLOSE]())
  return { node, mesh: (line: string) => cli(line.split(' '), { env: { MESH_DATA_DIR: dataDir } }) }
}

test('a state of 70 MB goes out and in again, through another peer than its host', async () => {
  const { node } = await start({ actors: { Album } })
  const { mesh } = await start({ invite: await node.admin.members.invite(), keep: false })
  for (const name of ['before', 'huge', 'huge', 'after'])
    await node.actor(Album, name).add(name === 'huge' ? 35e6 : 100)
  const { code, out } = await mesh('export Album')
  expect([code, out.split('\n').length]).toEqual([0, 4])
  const file = join(tempDir(), 'albums.jsonl')
  writeFileSync(file, `\ufeff${out.replaceAll('{"name":"', '{"name":"copy of ').replaceAll('\n', '\r\n')}`)
  expect(await mesh(`import Album ${file}`)).toEqual({ code: 0, out: 'imported 3 actors\n', err: '' })
  for (const name of ['before', 'huge', 'after'])
    expect(await node.actor(Album, `copy of ${name}`).digest()).toBe(await node.actor(Album, name).digest())
  const one = JSON.parse((await mesh('export Album/huge')).out)
  expect(one.state.pictures.map(({ $bytes }: { $bytes: string }) => $bytes.length)).toEqual([
    46_666_668, 46_666_668,
  ])
}, 120_000)
