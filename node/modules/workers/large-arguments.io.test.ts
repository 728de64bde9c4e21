// Large values between a peer and real workers. checkpoint/repeated-values.test.ts has the rules of what is remembered.

import { mkdtempSync, rmSync } from 'node:fs'
import { Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { CLOSE } from '../../api/close.ts'
import { createNode } from '../../on-demand.ts'
import { Summer } from './test-support/summing.ts'

const NUMBERS = 200_000

test('a worker gets a repeated array once, and a changed one again', async () => {
  const dataDir = mkdtempSync(join(tmpdir(), 'large-arguments-'))
  onTestFinished(() => rmSync(dataDir, { recursive: true, force: true }))
  const node = await createNode({ dataDir, actors: { Summer } })
  onTestFinished(() => node[CLOSE]())
  const summer = node.actor(Summer, 'one')
  const numbers = new Float64Array(NUMBERS).fill(1)
  await summer.sum(0, new Float64Array())

  const lengths: number[] = []
  const { write } = Socket.prototype
  const spy = vi.spyOn(Socket.prototype, 'write').mockImplementation(function (this: Socket, ...args) {
    lengths.push(args[0].length)
    return write.apply(this, args)
  })
  onTestFinished(() => spy.mockRestore())
  const sums = [summer.sum(1, numbers), summer.sum(2, numbers), summer.sum(3, numbers)]
  numbers[777] = 101
  sums.push(summer.sum(4, numbers))
  expect(await Promise.all(sums)).toEqual([NUMBERS + 1, NUMBERS + 2, NUMBERS + 3, NUMBERS + 104])
  expect(lengths.filter((length) => length >= numbers.byteLength)).toHaveLength(2)

  expect(await summer.sumDoubled(numbers)).toBe(NUMBERS + 100)
  expect((await summer.doubled(numbers))[777]).toBe(202)
}, 90_000)
