// Ray's "ImmortalActor", without its checkpoint code. There, the class looks for a pickle file when it is made, has
// to write it now and then, and loses it with the machine. Here, `state` is all there is: each call's change is on three
// peers before the call is answered, and the actor's next host starts with it.
//
//   node examples/immortal-actor.ts
//   mesh node --actors examples/immortal-actor.ts     to run it on peers of your own

import { Actor } from 'actor-mesh'
import { createTestnet } from 'actor-mesh/testnet'
import { isProgram, print } from './local-mesh.ts'

interface MyState {
  processed: number
  total: number
}

export class ImmortalActor extends Actor<MyState> {
  // These are the defaults: restart for ever, retry a call until its time-out. A retried call takes effect once.
  static readonly options = { maxRestarts: -1, maxRetries: -1 } as const

  override state = { processed: 0, total: 0 }

  process(value: number): MyState {
    this.state.processed += 1
    this.state.total += value
    return this.state
  }

  /** Where it is and what it went through. */
  story(): { readonly restarts: number; readonly restored: boolean } {
    return { restarts: this.context.restarts, restored: this.context.restored }
  }
}

export async function main(): Promise<MyState> {
  const net = await createTestnet(4, { actors: import.meta.url })
  try {
    const immortal = net.actor(0, ImmortalActor, 'one')
    for (let value = 1; value <= 10; value += 1) await immortal.process(value)

    const host = await net.hostOf('ImmortalActor', 'one')
    print(`10 values processed on peer-${host}; peer-${host} is killed now`)
    await net.kill(host)

    // The caller may have been the host: then another peer calls on.
    const again = net.actor(host === 0 ? 1 : 0, ImmortalActor, 'one')
    const result = await again.process(11)
    const { restored } = await again.story()
    print(`processed ${result.processed}, total ${result.total}, restored: ${restored}`)
    return result
  } finally {
    await net.close()
  }
}

if (isProgram(import.meta.url)) await main()
