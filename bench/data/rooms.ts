// What a short message costs among many large actors, beside the same among few.

import { randomInt } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { meshSystem } from '../day/mesh.ts'
import { SERVERS } from '../day/system.ts'
import { type Case, metric } from '../harness/case.ts'
import { each, paced } from '../harness/drive.ts'
import { processorUs, writtenBytes } from '../harness/processor.ts'
import { message, Room } from './host.ts'

const [FEW, MANY] = [30, 5000]
/** So many fit into the memory for actors. */
const AWAKE = 500
const PER_SECOND = 50
const FOR_MS = 10_000

export const rooms: Case = {
  name: 'rooms',
  about: 'a short message among 5,000 chat rooms of 200 kB, beside one among 30',
  async run(bench) {
    const { node, servers, processes } = await meshSystem(bench, [], new URL('./host.ts', import.meta.url))
    const say = (n: number) => node.actor(Room, `${n}`).say(message())
    const fill = (count: number) =>
      each(count, 8, async (n) => {
        await node.actor(Room, `${n}`).fill()
        if ((n + 1) % 500 === 0) bench.say(`filled room ${n + 1} of ${count}`)
      })
    const talk = async (among: number) => {
      const [bytes, us] = [writtenBytes(processes()), processorUs(processes())]
      const { timeline } = await paced(() => say(randomInt(among)), PER_SECOND, sleep(FOR_MS))
      return {
        bytes: (writtenBytes(processes()) - bytes) / timeline.length / SERVERS.length,
        us: (processorUs(processes()) - us) / timeline.length,
      }
    }
    await fill(FEW)
    await each(3000, 8, (n) => say(n % FEW))
    await sleep(FOR_MS) // The upkeep after a load does not count.
    const few = await talk(FEW)
    await fill(MANY)
    await each(AWAKE, 8, say)
    await sleep(FOR_MS)
    const costs = new Map([
      [`${AWAKE} that are awake`, await talk(AWAKE)],
      ['any', await talk(MANY)],
    ])
    for (const n of SERVERS) {
      bench.say(`restarting server ${n}`)
      await servers.stop(n).then(() => servers.start(n))
    }
    costs.set('any, after a deployment', await talk(MANY))
    return [...costs].flatMap(([name, { bytes, us }]) => [
      metric('to each disk', name, 'bytes', bytes, [`${FEW} rooms`, few.bytes]),
      metric('processor time of all hosts', name, 'µs', us, [`${FEW} rooms`, few.us]),
    ])
  },
}
