// A deleted actor stays away, and its name can begin anew. Each run has a new name, so whatever a deletion leaves behind adds up.

import { Tally } from '../actors.ts'
import { check, type Stage, type Story } from '../stage.ts'

export function deletions({ node, drawMs, sleep }: Stage): Story {
  const unfinished = new Set<string>()
  return {
    async run(round) {
      const name = `guest-${round}`
      const guest = node.actor(Tally, name)
      unfinished.add(name)
      for (const life of ['first', 'second']) {
        check(`${name} at the start of its ${life} life`, await guest.add(), 1)
        await sleep(drawMs())
        check(`${name} at the end of its ${life} life`, await guest.read(), 1)
        await node.deleteActor(Tally, name)
        await sleep(drawMs())
        check(`existence of ${name} after its ${life} life`, await node.hasActor(Tally, name), false)
      }
      unfinished.delete(name)
    },
    async finish() {
      const { actors } = await node.admin.actors.list({ type: Tally, prefix: 'guest-', limit: 1000 })
      const deleted = actors.map(({ name }) => name).filter((name) => !unfinished.has(name))
      check('listed after their deletion', deleted, [])
    },
  }
}
