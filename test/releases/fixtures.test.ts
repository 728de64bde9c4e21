// The bytes that each release has written stay readable.

import { execFileSync } from 'node:child_process'
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import { decode, encode } from '../../checkpoint/records/codec.ts'
import { applyIssued } from '../../mesh/registry/apply.ts'
import { BlockReader } from '../../mesh/registry/blocks.ts'
import { encodeRegistry, type RegistryTable } from '../../mesh/registry/state.ts'
import { readFrame } from '../../node/actors/messages/frames.ts'
import { readAnswer, readQuestion } from '../../node/actors/messages/journal-frames.ts'
import { frameForOld, frameFromOld } from '../../node/driver/older-peers.ts'
import * as present from '../../node/index.ts'
import { Lane } from '../../node/transport/chunks.ts'
import { decodeMeshMessage, decodePlain, decodeServiceFrame } from '../../node/transport/codec.ts'
import { decodeHandshake } from '../../node/transport/handshake.ts'
import { classesOf, VALUE } from './app.ts'
import { comparable } from './tables.testing.ts'

const RELEASES = readdirSync(import.meta.dirname).filter((name) => /^\d/.test(name))
const bytesOf = (base64: string): Buffer => Buffer.from(base64, 'base64')

function temporary(): string {
  const directory = mkdtempSync(join(tmpdir(), 'fixtures-'))
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }))
  return directory
}

describe.each(RELEASES)('release %s', (release) => {
  const fixture = (name: string): string => join(import.meta.dirname, release, name)
  const json = <Value>(name: string): Value => JSON.parse(readFileSync(fixture(name), 'utf8'))

  test('its data directory opens, with states, alarms and the key-value store', async () => {
    const directory = temporary()
    execFileSync('tar', ['-xzf', fixture('data-directory.tgz'), '-C', directory])
    const node = await present.createNode({ dataDir: join(directory, 'data'), actors: classesOf(present) })
    onTestFinished(() => node.close())
    expect(await node.call('Box', 'old', 'get', [])).toEqual(VALUE)
    expect((await node.kv.get('old'))?.value).toEqual(VALUE)
    expect(await node.call('Ledger', 'old', 'all', [])).toEqual(['first', 'second'])
    expect(await node.call('List', 'sent-old', 'all', [])).toEqual(['first', 'second'])
    await expect.poll(() => node.call('Box', 'old', 'rings', [])).toBe(1)
  })

  const frames = Object.entries(json<Record<string, { lane: Lane; bytes: string }>>('frames.json'))
  test.each(frames)('its frame "%s" is read whole', (_name, { lane, bytes }) => {
    const payload = bytesOf(bytes)
    if (lane === Lane.handshake) return expect(decodeHandshake(payload)).toEqual(JSON.parse(String(payload)))
    const decoded = decodePlain(payload)
    const value = decoded.ok ? decoded.value : expect.unreachable()
    if (lane !== Lane.service) return expect(decodeMeshMessage(value)).toEqual(value)
    const sent = decodeServiceFrame(value)!
    const { service, body } = frameFromOld(sent)
    const read = { call: readFrame, restore: readQuestion, restored: readAnswer }[service]!(body)
    const { system, ...again } = frameForOld({ service, body: read })!.body as Record<string, unknown>
    expect(again).toEqual(sent.body)
    expect(system === true).toBe(String(again['method']).startsWith('#'))
  })

  test('its registry logs give the tables that it has computed', () => {
    for (const term of json<{ blocks: string[]; table: string }[]>('registry.json')) {
      const reader = new BlockReader({ encode, decode })
      let table: RegistryTable | undefined
      for (const block of term.blocks) {
        const read = reader.next(bytesOf(block))
        if (read && 'table' in read) table = read.table
        else for (const issued of read?.commands ?? []) applyIssued(table!, issued)
      }
      expect(comparable(encodeRegistry(table!))).toEqual(comparable(decode(bytesOf(term.table))))
    }
  })
})

test('the data directory of a newer release is refused, and stays as it is', async () => {
  const dataDir = temporary()
  writeFileSync(join(dataDir, 'features.json'), '["kept-history","time-travel"]')
  await expect(present.createNode({ dataDir })).rejects.toMatchObject({
    code: 'DATA_DIR_TOO_NEW',
    message: expect.stringContaining(
      'a newer release of actor-mesh, and needs "time-travel", which this release lacks',
    ),
  })
  expect(readdirSync(dataDir)).toEqual(['features.json'])
})
