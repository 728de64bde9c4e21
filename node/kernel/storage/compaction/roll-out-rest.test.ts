import { expect, test } from 'vitest'
import type { MeshHandle } from '../../../driver/mesh-handle.ts'
import type { Clock } from '../../../ports/ports.ts'
import { MOST_ROLL_OUT_MS, RollOutRest } from './roll-out-rest.ts'

const GRACE_MS = 30_000

function stage() {
  const time = { now: 0 }
  const mesh = {
    registry: {
      peers: new Map([['P', { boot: 'P/1', canHost: true, leaving: true }]]),
      boots: new Map([['P/1', { status: 'live' }]]),
    },
    settings: { restartGraceMs: GRACE_MS },
    background: { hasCalls: true },
    quota: { isShort: false, isFull: false },
  }
  const rest = new RollOutRest(mesh as unknown as MeshHandle, { now: () => time.now } as Clock)
  return { time, mesh, rest }
}

test('[compaction-rests-in-roll-out]: only for calls, and only with room on the disk', () => {
  const { mesh, rest } = stage()
  rest.look()
  expect(rest.isOn).toBe(true)
  mesh.quota.isShort = true
  expect(rest.isOn).toBe(false)
  mesh.quota.isShort = false
  mesh.background.hasCalls = false
  expect(rest.isOn).toBe(false)
})

test('[compaction-rests-in-roll-out]: stops that never cease end the rest, and a later roll-out gets its own', () => {
  const { time, rest } = stage()
  for (; time.now < 2 * MOST_ROLL_OUT_MS; time.now += GRACE_MS / 2) {
    rest.look()
    expect(rest.isOn).toBe(time.now < MOST_ROLL_OUT_MS)
  }
  time.now += GRACE_MS
  rest.look()
  expect(rest.isOn).toBe(true)
})
