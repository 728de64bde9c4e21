// A key of the key-value store is made, changed by one of two rivals, and deleted. Each run has a new key.

import { check, type Stage, type Story } from '../stage.ts'

const PREFIX = 'setting/'

export function settings({ node: { kv }, drawMs, sleep }: Stage): Story {
  return {
    async run(round) {
      const key = `${PREFIX}${round}`
      const version = await kv.put(key, 'first')
      const rivals = ['second', 'third']
      const tries = await Promise.all(rivals.map((value) => kv.compareAndSet(key, version, value)))
      await sleep(drawMs())
      check(
        `the winners of ${key}`,
        rivals.filter((_, n) => tries[n]!.ok),
        [(await kv.get(key))?.value],
      )
      await kv.delete(key)
    },
    finish: async () => check('keys after their deletion', await kv.keys(PREFIX), []),
  }
}
