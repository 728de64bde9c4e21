// A visitor may be a script, or a server whose operator believes that it has copies (docs/adr/0047). Only a person knows
// which, so the log, the status and the health checks all give the same advice.

import type { MeshHandle } from '../../driver/mesh-handle.ts'
import { live } from '../../driver/presence.ts'
import type { Warning } from './lasting-warnings.ts'

/** The status shows a visitor at once, and so does its own log. The logs of the servers need no line for each short script. */
const LOGGED_AFTER_MS = 60_000

export const visitorAdvice = (name: string): string =>
  `${name} is a visitor, and keeps no replicas. If it is a server, start it with keep: true, or list its own address with the others in MESH_JOIN (the option join). If it only calls, host: false, keep: false says so`

export const visitorsOf = (mesh: MeshHandle) => live(mesh).filter(({ description }) => description.visitor)

export const visitorWarnings = (mesh: MeshHandle): readonly Warning[] =>
  visitorsOf(mesh).map(({ peer, description: { name } }) => ({
    key: `visitor ${peer}`,
    code: 'VISITOR',
    text: visitorAdvice(name),
    over: `${name} is no longer a visitor, or is gone`,
    afterMs: LOGGED_AFTER_MS,
  }))
