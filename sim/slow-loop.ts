// A peer with too little processor time.

import type { PeerId } from '../mesh/ids.ts'
import type { SimMesh } from '../testnet/in-process/mesh.ts'

/** Blocks the peer's event loop again and again, as a busy machine or a large garbage collection does. */
export function slowLoop(mesh: SimMesh, id: PeerId, random: () => number): () => void {
  let over = false
  const hang = (): void => {
    if (over) return
    mesh.freeze(id)
    mesh.clock.set(20 + random() * 680, () => {
      mesh.thaw(id)
      mesh.clock.set(5 + random() * 95, hang)
    })
  }
  hang()
  return () => {
    over = true
    mesh.thaw(id)
  }
}
