// The mesh of kernel-mesh.ts with a whole runtime on each peer: for the tests of modules.

import { onTestFinished } from 'vitest'
import type { MeshSettings } from '../../../mesh/settings.ts'
import { Runtime, type RuntimeInit } from '../../../node/runtime.ts'
import { KernelMesh, type KernelPeerOptions } from './kernel-mesh.ts'

export type NodeInit = KernelPeerOptions &
  Pick<RuntimeInit, 'jobs' | 'rows' | 'archivedJournals'> &
  Partial<Pick<RuntimeInit, 'pause'>>

export class RuntimeMesh extends KernelMesh<Runtime, NodeInit> {
  constructor(seed = 1, settings?: Partial<MeshSettings>) {
    super(Runtime, seed, settings)
  }
}

/** Makes a mesh without peers that ends with its test. The test fails if a peer has failed. */
export function runtimeMesh(seed = 1): RuntimeMesh {
  const mesh = new RuntimeMesh(seed)
  onTestFinished(() => mesh.close())
  return mesh
}
