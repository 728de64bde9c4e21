import { expect, test } from 'vitest'
import { actorKey, bootId } from '../../../mesh/ids.ts'
import { kernelMesh } from '../../../testnet/in-process/test-support/kernel-mesh.ts'
import { Actor } from '../../api/actor.ts'
import { sleep } from '../../ports/timing.ts'
import { forwarding } from './forwarded.ts'

test('[lease-needs-a-waiter]: a holder stops waiting for the computation of a process that has gone, which then goes on alone', async () => {
  const mesh = kernelMesh()
  class Trainer extends Actor<{ step: number }> {
    override state = { step: 0 }
    async train(): Promise<void> {
      while (this.state.step < 12) {
        await sleep(clock, 10_000)
        this.state.step++
        await this.checkpoint()
      }
    }
    step(): number {
      return this.state.step
    }
  }
  const { peer, runtime, clock } = await mesh.add('a', [Trainer])
  const caller = bootId(peer.self, 'process')
  await mesh.await(peer.command({ kind: 'attach', boot: caller }))
  const call = {
    actor: actorKey('Trainer', 'one'),
    id: { caller, n: 1, path: '' },
    lowWaterMarks: { own: 1, all: 1 },
    at: 0,
    isRepeat: false,
    lost: 0,
    trace: undefined,
  }
  const goneAt = clock.now() + 45_000
  const trainer = runtime.ref(Trainer, 'one')
  const training = forwarding(
    call,
    () => clock.now() > goneAt,
    () => trainer.train(),
  )
  await expect(mesh.await(training)).rejects.toMatchObject({ code: 'CALL_EXPIRED' })
  expect(clock.now()).toBeLessThan(goneAt + 6000)
  await mesh.await(peer.command({ kind: 'detach', boot: caller }))
  await mesh.clock.run(80_000)
  expect(await mesh.await(trainer.step())).toBe(12)
})
