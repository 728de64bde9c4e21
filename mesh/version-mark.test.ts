import { expect, test } from 'vitest'
import { VersionMark } from './version-mark.ts'
import { FIRST_VERSION, NEWEST_VERSION, OLDEST_VERSION } from './versions.ts'

/** The commands that a peer with such a store issues in a mesh that was stopped at version 1. */
function commandsOf(hardState: object, nextVersion: number): unknown[] {
  const commands: unknown[] = []
  const parts = {
    env: { self: 'a', boot: 'a boot', newestVersion: NEWEST_VERSION },
    follower: { state: { version: FIRST_VERSION, nextVersion, peers: new Map([['a', { boot: 'a boot' }]]) } },
    issuer: { issue: (command: unknown) => commands.push(command) },
  }
  new VersionMark(parts as never, { meshVersion: OLDEST_VERSION, ...hardState } as never).tick()
  return commands
}

test('[old-work-noted-first] only an upgraded store begins the rise of a stopped mesh, and a new one follows', () => {
  const marked = [{ kind: 'noop', knows: NEWEST_VERSION, marked: OLDEST_VERSION }]
  expect(commandsOf({ pointer: {} }, FIRST_VERSION)).toEqual(marked)
  expect(commandsOf({}, FIRST_VERSION)).toEqual([])
  expect(commandsOf({}, OLDEST_VERSION)).toEqual(marked)
})
