// A nested call and a send each arrive once. An actor remembers who has written to it, and to whom it has sent. So one inbox
// hears from ever new couriers, and one courier writes to ever new inboxes.

import { Courier, DELIVERIES, Tally } from '../actors.ts'
import { checkSoon, type Stage, type Story } from '../stage.ts'

const LASTING = 'depot'

export function sends(stage: Stage): Story {
  const { node } = stage
  const checkInbox = (name: string, runs: number): Promise<void> =>
    checkSoon(stage, `deliveries to ${name}`, () => node.actor(Tally, name).read(), DELIVERIES * runs)
  let runs = 0
  return {
    async run(round) {
      const passing = `parcel-${round}`
      runs++
      await node.actor(Courier, passing).deliver(LASTING)
      await node.actor(Courier, LASTING).deliver(passing)
      await checkInbox(passing, 1)
      await node.deleteActor(Courier, passing)
      await node.deleteActor(Tally, passing)
    },
    finish: () => checkInbox(LASTING, runs),
  }
}
