// Passes each limit of the reference through each interface. limits.night.test.ts has the scenes that take seconds.

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { LIMITS } from '../../build/limits.ts'
import { MAX_DEPTH } from '../../checkpoint/records/checked.ts'
import { tempDir } from '../../cli/test-support/run-cli.ts'
import { MAX_NAME } from '../../node/api/unfit-values.ts'
import { MAX_ARGUMENTS } from '../../node/kernel/call/target.ts'
import { type CappedPeer, expectRefusals, expectShort, overHttp, startPeer } from './interfaces.ts'
import { ALL_SCENES, deepJson, INTERFACES, SCENES, text } from './scenes.ts'

let peer: CappedPeer
beforeAll(async () => {
  peer = await startPeer()
})
afterAll(() => peer.close())

test('each limit has a scene, and each scene an interface and its own title', () => {
  expect(Object.keys(SCENES)).toEqual(Object.keys(LIMITS))
  for (const { title, without = {} } of ALL_SCENES)
    expect(
      INTERFACES.some((each) => !without[each]),
      title,
    ).toBe(true)
  expect(new Set(ALL_SCENES.map(({ title }) => title)).size).toBe(ALL_SCENES.length)
})

for (const scene of ALL_SCENES.filter(({ isSlow }) => !isSlow))
  test(`${scene.title}: ${scene.code}`, () => expectRefusals(peer, scene))

test('what is just within a limit passes', async () => {
  const deepestMap = `${'{"$map":[[1,'.repeat(MAX_DEPTH - 1)}0${']]}'.repeat(MAX_DEPTH - 1)}`
  const file = join(tempDir(), 'lines.jsonl')
  writeFileSync(file, `{"name":"deepest","version":0,"state":{"entries":[],"value":${deepestMap}}}`)
  for (const argv of [
    ['call', `Probe/${text(MAX_NAME)}`, 'take', deepJson(MAX_DEPTH - 1)],
    ['call', 'Probe/a', 'forward', `${MAX_ARGUMENTS}`],
    ['import', 'Probe', file],
  ])
    expect(await peer.mesh(...argv)).toMatchObject({ code: 0 })
})

test("a schema's complaints do not repeat a huge key", async () => {
  for (const value of [{ counts: {}, [text(100_000)]: 1 }, { counts: { [text(100_000)]: 'one' } }]) {
    const call = { type: 'Probe', name: 'a', method: 'store', args: [JSON.stringify(value)] }
    const refusal = await overHttp(peer.url, call)
    expect(refusal).toMatchObject({ code: 'INVALID_ARGUMENTS', status: 400 })
    expect(refusal.text?.length).toBeLessThan(2000)
  }
})

test('the other commands refuse deep JSON in the same way', async () => {
  const file = join(tempDir(), 'lines.jsonl')
  for (const levels of [600, 100_000]) {
    writeFileSync(file, `{"name":"deep","version":0,"state":{"value":${deepJson(levels)}}}`)
    for (const argv of [
      ['import', 'Probe', file],
      ['kv', 'put', 'deep', deepJson(levels)],
      ['call', '--send', 'Probe/a', 'take', deepJson(levels)],
    ]) {
      const { out, err } = await peer.mesh(...argv, '--json')
      expect(out + err).toMatch(/"code": ?"TOO_LARGE"/)
      expectShort({ text: out + err }, argv[0]!)
    }
  }
})

test('a command does not repeat a huge word', async () => {
  const word = text(100_000)
  for (const argv of [
    ['call', word, 'take'],
    ['call', 'Probe/a', 'take', `{${word}`],
    ['call', `--${word}`],
    [word],
  ]) {
    const { code, err } = await peer.mesh(...argv)
    expect(code).toBe(2)
    expectShort({ text: err }, argv.join(' ').slice(0, 30))
  }
})

test('an error with endless causes and deep data reaches its caller', async () => {
  const { code, err } = await peer.mesh('call', 'Probe/a', 'throwDeep', '--json')
  expect([code, JSON.parse(err).error]).toMatchObject([
    1,
    { code: 'ACTOR_ERROR', message: 'Error: the last one', executed: 'no' },
  ])
})
