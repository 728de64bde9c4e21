// Tells the check of a value (checked.ts) whether the mesh that gets the value can read the forms of mesh version 3. Values are
// checked in many places that know no node, and a process can have nodes in meshes of different versions.
//
// - [unknown-writer-is-oldest] Code that has named no mesh writes for the oldest mesh of its process. So a place that nobody has
//   thought of refuses a value too many, and never breaks [write-by-mesh-version].

import { AsyncLocalStorage } from 'node:async_hooks'
import { BUILT_INS_VERSION } from '../../mesh/versions.ts'

/** A mesh, as one node or worker knows it. */
export interface WritingMesh {
  readonly registry: { readonly version: number } | undefined
}

const takesBuiltIns = ({ registry }: WritingMesh): boolean => (registry?.version ?? 0) >= BUILT_INS_VERSION

/** The meshes of this process that are not finalized, and their number. */
const unfinalized = new WeakSet<WritingMesh>()
let unfinalizedCount = 0

const named = new AsyncLocalStorage<WritingMesh>()

/** The mesh of the {@link writingFor} around the running code, if that has entered a context. */
export const namedMesh = (): WritingMesh | undefined => named.getStore()

/** The node of an app calls this whenever its registry changes, and {@link forgetMesh} at its end. */
export function noteMesh(mesh: WritingMesh): void {
  forgetMesh(mesh)
  if (mesh.registry === undefined || takesBuiltIns(mesh)) return
  unfinalized.add(mesh)
  unfinalizedCount++
}

export function forgetMesh(mesh: WritingMesh): void {
  if (unfinalized.delete(mesh)) unfinalizedCount--
}

/** Whether the running code may store or send a Float16Array and the values of built-ins.ts. */
export function mayWriteBuiltIns(): boolean {
  const mesh = named.getStore()
  return mesh === undefined ? unfinalizedCount === 0 : takesBuiltIns(mesh) // [unknown-writer-is-oldest]
}

/** Runs `work`, and all that it begins, for `mesh`. An asynchronous context costs time, so it enters one only if that matters. */
export const writingFor = <Result>(mesh: WritingMesh | undefined, work: () => Result): Result =>
  mesh === undefined || takesBuiltIns(mesh) === mayWriteBuiltIns() ? work() : named.run(mesh, work)
