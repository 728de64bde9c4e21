// An alarm rings once, and on time. Reminders are used again and count on, so a ring that is repeated much later still shows.

import { Reminder } from '../actors.ts'
import { check, PATIENCE_MS, type Stage, type Story, type Used } from '../stage.ts'

export function alarms(stage: Stage): Story {
  /** One whose run has failed never returns here, because its count is unknown. */
  const free: Used[] = []

  async function checked({ name, count }: Used): Promise<Reminder['state']> {
    const lookedAt = stage.now()
    const seen = await stage.node.actor(Reminder, name).read()
    check(`${name} rang before it was called`, seen.rungAt < lookedAt, true)
    check(`rings of ${name}`, seen.count, count)
    return seen
  }

  return {
    async run(round) {
      const reminder = free.shift() ?? { name: `reminder-${round}`, count: 0 }
      const waitMs = stage.drawMs()
      const at = stage.now() + waitMs
      await stage.node.actor(Reminder, reminder.name).set(at)
      reminder.count++
      await stage.sleep(waitMs + PATIENCE_MS) // An earlier look would wake the actor.
      const { rungAt, hasSlept } = await checked(reminder)
      check(`${reminder.name} rang early`, rungAt < at, false)
      stage.rang(rungAt - at, hasSlept)
      free.push(reminder)
    },
    async finish() {
      await Promise.all(free.map(checked))
    },
  }
}
