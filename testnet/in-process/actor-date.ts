// Gives the actors of test meshes the time of their mesh in `Date.now()`, `new Date()` and `Temporal.Now`. While a mesh is open,
// the global Date is a proxy of the one before, and the functions of `Temporal.Now` wrap the former ones. All other code gets the
// former answers, be they real or fake.

import type { AnyActor } from '../../node/api/actor.ts'
import type { KeyValueStore } from '../../node/api/kv.ts'
import { running } from '../../node/api/running-call.ts'
import { Context } from '../../node/kernel/execute/context.ts'
import { globalTemporal, temporal, type ZonedDateTime } from '../../node/ports/temporal.ts'

interface Dated {
  /** Milliseconds since 1970. */
  readonly now: number
}

/** The functions of `Temporal.Now` that read the clock, each with its view of a time. */
const VIEWS_OF_NOW = {
  instant: (time) => time.toInstant(),
  zonedDateTimeISO: (time) => time,
  plainDateTimeISO: (time) => time.toPlainDateTime(),
  plainDateISO: (time) => time.toPlainDate(),
  plainTimeISO: (time) => time.toPlainTime(),
} satisfies Record<string, (time: ZonedDateTime) => unknown>

type NowName = keyof typeof VIEWS_OF_NOW
type NowFunction = (zone?: string) => unknown

const NOW_NAMES = Object.keys(VIEWS_OF_NOW) as readonly NowName[]
/** Its functions are replaced in place, because an app may have taken `Now` out of `Temporal` when it was loaded. */
const temporalNow = (): Record<NowName, NowFunction> | undefined => globalTemporal()?.Now

/** Keyed by each peer's `kv` object, because every actor's context refers to that. */
const meshes = new WeakMap<KeyValueStore, Dated>()
const open = new Set<Dated>()
/** The Date behind each proxy. */
const covered = new WeakMap<DateConstructor, DateConstructor>()
/** The function behind each wrapper in `Temporal.Now`. */
const wrapped = new WeakMap<NowFunction, NowFunction>()
/** Constructors and migrations belong to no call. They run in the turn of the event loop in which their mesh acts. */
let acting: Dated | undefined

export function beginDates(mesh: Dated, peer: KeyValueStore): void {
  meshes.set(peer, mesh)
  open.add(mesh)
}

export function endDates(mesh: Dated): void {
  open.delete(mesh)
  if (open.size > 0) return
  globalThis.Date = covered.get(Date) ?? Date
  const now = temporalNow()
  if (now) for (const name of NOW_NAMES) now[name] = wrapped.get(now[name]) ?? now[name]
}

/** Call it before code of the mesh's actors runs. Fake timers may have replaced the globals since the last time. */
export function acts(mesh: Dated): void {
  if (!open.has(mesh)) return
  acting = mesh
  if (!covered.has(Date)) globalThis.Date = cover(Date)
  const now = temporalNow()
  if (now === undefined || wrapped.has(now.instant)) return
  for (const name of NOW_NAMES) if (!wrapped.has(now[name])) now[name] = wrap(name, now[name])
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

function wrap(name: NowName, before: NowFunction): NowFunction {
  const wrapper: NowFunction = (zone) => {
    const time = actorTime()
    if (time === undefined) return before(zone)
    const { Instant, Now } = temporal()
    // `instant` takes no zone, and may get any argument as a callback.
    const given = name === 'instant' ? 'UTC' : zone
    return VIEWS_OF_NOW[name](
      Instant.fromEpochMilliseconds(time).toZonedDateTimeISO(given ?? Now.timeZoneId()),
    )
  }
  wrapped.set(wrapper, before)
  return wrapper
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
