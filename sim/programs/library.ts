// The parts of actor-mesh that a peer of a program is made of: those of the present code, or those of the last release.

import { join } from 'node:path'
import { Actor, index, PoolWorker, unique } from '../../node/index.ts'
import { ActorView } from '../../node/ops/observe/actor-view.ts'
import { BaseNode } from '../../node/peer/base-node.ts'
import { NodeEventSource } from '../../node/peer/node-events.ts'
import { Runtime } from '../../node/runtime.ts'
import { installed, LAST_RELEASE } from '../../test/releases/installed.ts'

export const PRESENT = { Actor, PoolWorker, index, unique, ActorView, BaseNode, NodeEventSource, Runtime }

export type Library = typeof PRESENT

const FILES = ['index', 'ops/observe/actor-view', 'peer/base-node', 'peer/node-events', 'runtime']

let last: Promise<Library> | undefined

/** Installs the release from git, if that has not happened yet. */
export function lastLibrary(): Promise<Library> {
  last ??= installed(LAST_RELEASE).then(async (folder) =>
    Object.assign(
      {},
      ...(await Promise.all(FILES.map((file) => import(join(folder, 'node', `${file}.ts`))))),
    ),
  )
  return last
}
