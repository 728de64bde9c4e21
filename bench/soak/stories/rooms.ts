// A player connects, sees her move in a tick, stays through any failover, and is gone from the room after she has left.

import { Room } from '../actors.ts'
import { check, checkSoon, type Stage, type Story } from '../stage.ts'

const ROOMS = 3
/** Short, because each tick takes real time, also on a virtual clock. */
const STAY_MS = 3000
/** A socket that closes during a failover ends with 1012 [gap-closes-or-resumes]. */
const CLOSE_CODES = [1000, 1012]

export function rooms(stage: Stage): Story {
  return {
    async run(round) {
      const user = `player-${round}`
      const move = round + 1
      const room = stage.node.actor(Room, `room-${round % ROOMS}`)
      using socket = room.connect({ user })
      let shown: number | undefined
      socket.subscribe((moves) => {
        shown = moves.get(user)
      })
      socket.onStatus(({ live }) => live && socket.send(move)) // A failover can lose the move.
      await socket.opened
      await stage.sleep(STAY_MS)
      await checkSoon(stage, `the move of ${user}`, () => shown, move)
      socket.close()
      const { code } = await socket.ended
      check(`${code} is a close code for ${user}`, CLOSE_CODES.includes(code), true)
      await checkSoon(stage, `${user} is in the room`, async () => (await room.read()).has(user), false)
    },
  }
}
