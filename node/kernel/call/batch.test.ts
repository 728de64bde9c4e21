// Calls that start together, for example with Promise.all, travel together and are written together.

import { expect, test } from 'vitest'
import { kernelMesh } from '../../../testnet/in-process/test-support/kernel-mesh.ts'
import { ChunkReader, Lane } from '../../net/transport/chunks.ts'
import { encodeService } from '../../net/transport/codec.ts'
import { BATCH_BYTES } from '../../net/transport/limits.ts'
import { FrameQueue } from '../../net/transport/links/frame-queue.ts'
import type { ServiceFrame } from '../../ports/ports.ts'
import { Counter } from '../test-support/types.ts'

const CALLS = 100

test(`${CALLS} calls of one tick leave in one write of their link, and their changes in a few blocks`, async () => {
  const mesh = kernelMesh(1)
  await mesh.add('a', [])
  for (const name of ['b', 'c', 'd']) await mesh.add(name, [Counter])
  const { runtime, peer } = mesh.node('a')
  const counter = runtime.ref(Counter, 'x')
  await mesh.await(counter.increment())
  const frames: ServiceFrame[] = []
  const send = peer.sendService.bind(peer)
  peer.sendService = (to, frame) => {
    frames.push(frame)
    return send(to, frame)
  }
  const blocks = () => mesh.blocksOf(mesh.hostOf('Counter/x'))
  const before = await blocks()
  mesh.latencyMs = 0 // as over one link: what was sent together arrives together
  const answers = await mesh.await(Promise.all(Array.from({ length: CALLS }, () => counter.increment())))
  expect(answers).toEqual(Array.from({ length: CALLS }, (_, index) => index + 2))
  expect(frames).toHaveLength(CALLS)

  // The first change is written at once. Later ones wait until it has arrived, and are written together.
  expect((await blocks()) - before).toBeLessThanOrEqual(CALLS / 20)

  const queue = new FrameQueue()
  for (const frame of frames) queue.push(Lane.service, encodeService(frame)!, 0)
  const write = queue.take(BATCH_BYTES)!.writes[0]!
  expect(queue.bytes).toBe(0)
  let arrived = 0
  expect(new ChunkReader(() => arrived++).push(write)).toBe(undefined)
  expect(arrived).toBe(CALLS)
})
