// actor-mesh/test: a whole mesh in the process of a test, with a clock that the test moves (docs/guide/testing.md).
//
//   await using mesh = await createTestMesh({ actors: { Trial } })
//   const trial = mesh.actor(Trial, 'ada')
//   await trial.begin()                     // sets an alarm for tomorrow
//   await mesh.crash(mesh.hostOf(trial))
//   await mesh.advance('1 day')             // the alarm runs on another peer

/** @internal Left out of the declarations. */
import '#node-version'

export type { TestMesh, TestMeshOptions, TestMeshPeerOptions } from './api.ts'
export { createTestMesh } from './create.ts'
export { type Crash, type EveryCrashOptions, everyCrash, type Scenario } from './every-crash.ts'
