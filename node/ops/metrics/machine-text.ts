// `/metrics` of a whole machine. Only one of its processes has the port, and asks the others for their texts.
//
// The series of an attached process have its name as a label, and those of the holder have none. They are never added up here,
// because the sum of counters would fall whenever one process ends.

import { anything, text } from '../../../checkpoint/shapes.ts'
import { isAttached } from '../../../mesh/ids.ts'
import { knownNames } from '../../../mesh/peer-names.ts'
import { type MeshHandle, requestType } from '../../driver/mesh-handle.ts'
import { ANSWER_MS } from '../observe/metrics-schema.ts'
import { answerOnMachine, peersHere } from '../observe/processes.ts'
import { joinTexts } from './prometheus.ts'

export const EXPOSITION = requestType('exposition', anything, text())

const UP = 'actor_mesh_process_up'
const upText = (value: number): string =>
  `# HELP ${UP} 1 if the metrics of the process are on this page, and 0 if it has not answered. Attached ones have the label actor_mesh_process.\n# TYPE ${UP} gauge\n${UP} ${value}\n`

/** Offers `own` to the other processes of the machine, and returns the function that makes the text of all. */
export function machineText(mesh: MeshHandle, own: () => Promise<string>): () => Promise<string> {
  answerOnMachine(mesh, EXPOSITION, own)
  return async () => {
    const nameOf = knownNames(mesh)
    const others = peersHere(mesh).filter(({ peer }) => peer !== mesh.self)
    const parts = [{ peer: mesh.self, isSilent: false }, ...others].map(async ({ peer, isSilent }) => {
      const ask = () => mesh.ask(peer, EXPOSITION, null, ANSWER_MS).catch(() => '')
      const answer = peer === mesh.self ? await own() : isSilent ? '' : await ask()
      const label = isAttached(peer) ? { 'actor_mesh.process': nameOf(peer) } : {}
      return [answer + upText(Number(answer !== '')), label] as const
    })
    return joinTexts(await Promise.all(parts))
  }
}
