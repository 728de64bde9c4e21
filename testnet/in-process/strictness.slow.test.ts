// What a real peer refuses, reports or runs into, a test mesh does too.

import { expect, onTestFinished, test } from 'vitest'
import { Actor, type Workflow } from '../../node/index.ts'
import { globalTemporal } from '../../node/ports/temporal.ts'
import { createTestMesh } from './index.ts'

const MIB = 2 ** 20
const DOCS = 8

/** Starts workflows on all peers, each in a step that ends with `scanned`. `seen` gets the release that runs the next step. */
async function scanning(scanned: Promise<void>) {
  const seen: string[] = []
  let scans = 0
  const release = (name: string) =>
    class Doc extends Actor {
      submit(): void {
        this.workflows.start('w', this._process)
      }
      async _process(flow: Workflow): Promise<void> {
        await flow.step('scan', async () => {
          scans++
          await scanned
        })
        await flow.step('classify', () => void seen.push(name))
      }
    }
  const Doc = release('former')
  const mesh = await createTestMesh({ actors: { Doc } })
  onTestFinished(() => mesh.close())
  for (let n = 0; n < DOCS; n++) await mesh.actor(Doc, `${n}`).submit()
  await expect.poll(() => scans, { timeout: 10_000 }).toBe(DOCS)
  return { mesh, seen, actors: { Doc: release('next') } }
}

test('the workflows that a deployment meets in a step go on under the next release', async () => {
  const scanned = Promise.withResolvers<void>()
  const { mesh, seen, actors } = await scanning(scanned.promise)
  const deployed = mesh.deploy({ actors })
  scanned.resolve()
  await deployed
  await mesh.settle()
  expect(seen).toEqual(Array(DOCS).fill('next'))
})

test('after a deployment that has failed, they go on under the former one', async () => {
  const scanned = Promise.withResolvers<void>()
  const { mesh, seen, actors } = await scanning(scanned.promise)
  const services = async (): Promise<never> => {
    scanned.resolve()
    await mesh.settle()
    throw new Error('no database')
  }
  await expect(mesh.deploy({ actors, services })).rejects.toThrow('no database')
  await mesh.settle()
  expect(seen).toEqual(Array(DOCS).fill('former'))
})

class Hoard extends Actor {
  static readonly options = { placementKey: { before: ':' } }
  override state = { parts: [] as string[] }
  keep(mib: number): void {
    this.state.parts.push('x'.repeat(mib * MIB))
  }
  count(): number {
    return this.state.parts.length
  }
}

test('a state has the bound of a peer with 512 MiB, or with memoryBytes', async () => {
  const lines: string[] = []
  await using mesh = await createTestMesh({ peers: 1, actors: { Hoard }, log: (line) => lines.push(line) })
  const hoard = mesh.actor(Hoard, 'a')
  await expect(hoard.keep(65)).rejects.toMatchObject({ code: 'STATE_FULL' })
  await mesh.deploy({ memoryBytes: 256 * MIB })
  await expect(hoard.keep(33)).rejects.toMatchObject({ code: 'STATE_FULL' })
  await hoard.keep(17)
  await mesh.advance('2s')
  expect(lines).toEqual([expect.stringContaining('Hoard/a has more than half')])
  await expect(createTestMesh({ memoryBytes: 512 })).rejects.toThrow('at least 256')
})

test('a peer warns of a placement key that has most of its calls', async () => {
  await using mesh = await createTestMesh({ peers: 1, actors: { Hoard } })
  const codes: string[] = []
  mesh.on('warning', ({ code }) => codes.push(code))
  for (let second = 0; second < 20 && codes.length === 0; second++) {
    await Promise.all(Array.from({ length: 700 }, (_, n) => mesh.actor(Hoard, `acme:${n % 3}`).count()))
    await mesh.advance('1s')
  }
  expect(codes).toEqual(['HOT_KEY'])
  expect(mesh.peer(0).admin.status().warnings).toEqual([expect.stringContaining('"acme"')])
})

test.runIf(globalTemporal())(
  'actors see the time of the mesh in Temporal.Now, and the test sees the real one',
  async () => {
    const { Now } = Temporal
    const { instant } = Now
    class Clock extends Actor {
      read(): string[] {
        const zone = 'Asia/Tokyo'
        return [
          Now.instant().toString({ smallestUnit: 'minute' }),
          Now.zonedDateTimeISO(zone).toString({ smallestUnit: 'minute' }),
          Now.plainDateTimeISO(zone).toString({ smallestUnit: 'minute' }),
          Now.plainDateISO(zone).toString(),
          Now.plainTimeISO(zone).toString({ smallestUnit: 'minute' }),
          Now.zonedDateTimeISO().timeZoneId,
        ]
      }
    }
    {
      await using mesh = await createTestMesh({ peers: 1, actors: { Clock }, now: Date.UTC(2040, 0, 1) })
      await mesh.advance('20h')
      expect(await mesh.actor(Clock, 'a').read()).toEqual([
        '2040-01-01T20:00Z',
        '2040-01-02T05:00+09:00[Asia/Tokyo]',
        '2040-01-02T05:00',
        '2040-01-02',
        '05:00',
        Now.timeZoneId(),
      ])
      expect(Math.abs(Now.instant().epochMilliseconds - Date.now())).toBeLessThan(1000)
    }
    expect(Now.instant).toBe(instant)
  },
)
