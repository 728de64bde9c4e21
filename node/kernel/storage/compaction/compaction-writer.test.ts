import { expect, onTestFinished, test, vi } from 'vitest'
import { kernelMesh } from '../../../../testnet/in-process/test-support/kernel-mesh.ts'
import { Actor } from '../../../api/actor.ts'
import { Residents } from '../../host/residents.ts'

/** The host `a` of one actor with a line, and two replicas. */
async function stage(idleMs = 1000) {
  const starts = vi.fn()
  class Note extends Actor {
    static readonly options = { idleMs }
    override state = { lines: [] as string[] }
    override onActivate(): void {
      starts()
    }
    add(line: string): string {
      this.state.lines.push(line)
      return this.state.lines.join()
    }
  }
  const mesh = kernelMesh()
  for (const name of 'kl') await mesh.add(name, [])
  await mesh.add('a', [Note])
  const { runtime } = mesh.node('k')
  const add = (line: string) => mesh.await(runtime.call('Note', 'x', 'add', [line]))
  await add('one')
  const old = mesh.journalsOf('a')[0]!.key
  const restart = (): Promise<void> => {
    mesh.crash('a')
    return mesh.restart('a')
  }
  const isRetired = (): boolean => !mesh.registry.journals.has(old)
  return { mesh, runtime, starts, add, restart, isRetired }
}

test('[copied-means-acked] an old journal stays until the copies are on the disks of a majority', async () => {
  const { mesh, add, restart, isRetired } = await stage()
  const { fate } = mesh.network
  mesh.network.fate = (_from, _to, message) =>
    message.kind === 'ack' && mesh.registry.journals.has(message.log) ? 'lost' : 0
  await mesh.await(mesh.roll('a'))
  await mesh.clock.run(3000)
  expect(isRetired()).toBe(false)
  mesh.network.fate = fate
  await mesh.untilTrue(isRetired)
  await restart()
  expect(await add('two')).toBe('one,two')
})

test('[copy-latest-incarnation] an actor that waits for its turn is copied in its life at that time', async () => {
  const { mesh, runtime, add, restart, isRetired } = await stage()
  const turn = Promise.withResolvers<void>()
  const waiting = vi.spyOn(Residents.prototype, 'with')
  onTestFinished(() => waiting.mockRestore())
  waiting.mockImplementationOnce(function (this: Residents, key, work) {
    return turn.promise.then(() => this.with(key, work))
  })
  await mesh.await(mesh.roll('a'))
  await mesh.untilTrue(() => waiting.mock.calls.length > 0)
  await mesh.await(runtime.delete('Note', 'x'))
  expect([await add('new'), isRetired()]).toEqual(['new', false])
  turn.resolve()
  await mesh.untilTrue(isRetired)
  expect(await add('two')).toBe('new,two')
  await restart()
  expect(await add('three')).toBe('new,two,three')
})

test('[copy-without-object] an actor whose start fails is copied', async () => {
  const { mesh, starts, add, restart, isRetired } = await stage(0)
  starts.mockClear().mockImplementation(() => {
    throw new Error('not today')
  })
  await restart()
  await mesh.untilTrue(() => isRetired() && starts.mock.calls.length > 0)
  starts.mockReset()
  await restart()
  expect(await add('two')).toBe('one,two')
})

test('[copy-without-object] an actor that sleeps is copied without a start', async () => {
  const { mesh, starts, add, restart, isRetired } = await stage()
  await mesh.untilTrue(() => mesh.node('a').runtime.host.passive === 1)
  await restart()
  await mesh.untilTrue(isRetired)
  expect(starts).toHaveBeenCalledOnce()
  expect(await add('two')).toBe('one,two')
})
