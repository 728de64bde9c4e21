// A watch that stays open sees each change, and never goes back. Each change is asked for twice, with one idempotency key.

import { Tally } from '../actors.ts'
import { check, checkSoon, type Stage, type Story, type Used, WrongOutcome } from '../stage.ts'

const WATCHES = 20

interface Watched extends Used {
  seen: number
}

export function watches(stage: Stage): Story {
  const all: Watched[] = []
  const open = new DisposableStack()

  function watch(name: string): Watched {
    const watched = { name, count: 0, seen: 0 }
    const values = stage.node.actor(Tally, name).watch.read()
    const unsubscribe = values.subscribe(({ value, error }) => {
      if (error !== undefined) stage.report(error)
      if (value === undefined) return
      const { seen, count } = watched
      if (value < seen || value > count)
        stage.report(
          new WrongOutcome(`the watch of ${name} went from ${seen} to ${value} after ${count} changes`),
        )
      watched.seen = value
    })
    open.defer(unsubscribe)
    return watched
  }

  return {
    async run(round) {
      if (all.length < WATCHES) all.push(watch(`watched-${round}`))
      const watched = all[round % WATCHES]!
      const tally = stage.node.actor(Tally, watched.name).with({ idempotencyKey: `change-${round}` })
      watched.count++
      const count = await tally.add()
      await checkSoon(
        stage,
        `the watch of ${watched.name} reaches ${count}`,
        () => watched.seen >= count,
        true,
      )
      check(`the repeated change of ${watched.name}`, await tally.add(), count)
    },
    finish: async () => open.dispose(),
  }
}
