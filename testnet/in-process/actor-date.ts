// Gives the actors of test meshes the time of their mesh in `Date.now()` and `new Date()`. While a mesh is open, the
// global Date is a proxy of the one before. All other code gets the answers of that one, be it real or fake.

import type { AnyActor } from '../../node/api/actor.ts'
import type { KeyValueStore } from '../../node/api/kv.ts'
import { running } from '../../node/api/running-call.ts'
import { Context } from '../../node/kernel/execute/context.ts'

interface Dated {
  /** Milliseconds since 1970. */
  readonly now: number
}

/** Keyed by each peer's `kv` object, because every actor's context refers to that. */
const meshes = new WeakMap<KeyValueStore, Dated>()
const open = new Set<Dated>()
/** The Date behind each proxy. */
const covered = new WeakMap<DateConstructor, DateConstructor>()
/** Constructors and migrations belong to no call. They run in the turn of the event loop in which their mesh acts. */
let acting: Dated | undefined

export function beginDates(mesh: Dated, peer: KeyValueStore): void {
  meshes.set(peer, mesh)
  open.add(mesh)
}

export function endDates(mesh: Dated): void {
  open.delete(mesh)
  if (open.size === 0) globalThis.Date = covered.get(Date) ?? Date
}

/** Call it before code of the mesh's actors runs. Fake timers may have replaced the global Date since the last time. */
export function acts(mesh: Dated): void {
  if (!open.has(mesh)) return
  acting = mesh
  if (!covered.has(Date)) globalThis.Date = cover(Date)
}

/** A real peer in this process may make objects from now on. */
export function rests(mesh: Dated): void {
  if (acting === mesh) acting = undefined
}

/** Undefined for code that belongs to no actor of an open test mesh. */
function actorTime(): number | undefined {
  const call = running.getStore()
  if (call === undefined) return undefined
  const ofActor = ({ context }: AnyActor) => context && meshes.get(Context.sharedKv(context as Context))
  const mesh = 'owner' in call ? ofActor(call.owner as AnyActor) : acting
  return mesh !== undefined && open.has(mesh) ? mesh.now : undefined
}

function cover(before: DateConstructor): DateConstructor {
  const now = (): number => actorTime() ?? before.now()
  const proxy: DateConstructor = new Proxy(before, {
    // Only actors get `now`. A test that saved it and put it back after a mock would make it call itself.
    get: (target, name) => (name === 'now' && actorTime() !== undefined ? now : Reflect.get(target, name)),
    apply: () => String(new proxy()),
    construct(target, given, made) {
      const time = given.length === 0 ? actorTime() : undefined
      return Reflect.construct(target, time === undefined ? given : [time], made === proxy ? target : made)
    },
  })
  covered.set(proxy, before)
  return proxy
}
