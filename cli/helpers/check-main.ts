// The program of the thread in which `mesh check` runs a release. check-thread.ts is the other end.

import { once } from 'node:events'
import { parentPort, workerData } from 'node:worker_threads'
import { CLOSE_SERVICES_MS } from '../../node/api/services.ts'
import { KV_TYPE } from '../../node/kernel/type/reserved.ts'
import { actorsIn } from '../../node/modules/past/index.ts'
import type { Release } from '../../node/modules/release-check/index.ts'
import { errorToWire } from '../../node/ops/control/wire.ts'
import { realClock } from '../../node/ports/real-world.ts'
import { within } from '../../node/ports/timing.ts'
import { releaseOf } from '../../node/release-check.ts'
import type { FromRelease, ReleaseStart, StatesToTry } from './check-thread.ts'
import { loadActors } from './load-actors.ts'

const { module, flag, cwd, only }: ReleaseStart = workerData
const post = (message: FromRelease): void => parentPort!.postMessage(message)

async function tryAll(release: Release, { backup, directory }: StatesToTry) {
  const pause = async (): Promise<void> => post({ t: 'reading' })
  const actors = actorsIn(backup, {
    directory,
    makeRef: release.makeRef,
    isWanted: (type) => type !== KV_TYPE, // An actor of any other type may have sends for one that is checked.
    onHead: (registry, at) => post({ t: 'head', at, problems: release.problemsWith(registry) }),
    pause,
    spend: pause,
  })
  for await (const [actor, stored] of actors) {
    post({ t: 'trying', actor }) // It arrives even if this thread never gets any further.
    post({ t: 'tried', trial: await release.try(actor, stored) })
  }
}

let release: Release | undefined
let last: FromRelease = { t: 'done' }
try {
  release = releaseOf(await loadActors(module, cwd, flag), only)
  // A peer, too, outlives the errors of what a constructor has left running.
  process.on('uncaughtException', () => {}).on('unhandledRejection', () => {})
  post({ t: 'loaded', outline: release.outline })
  const [states] = await once(parentPort!, 'message')
  await tryAll(release, states)
} catch (error) {
  last = { t: 'failed', error: errorToWire(error) }
}
await within(realClock, Promise.allSettled([release?.close()]), CLOSE_SERVICES_MS, undefined)
post(last)
