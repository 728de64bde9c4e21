// The times and durations that the API takes. Browsers load this file, so it imports nothing.

/**
 * A value of one of these Temporal types, native or from a polyfill. It is known by its tag, so an app needs no Temporal in
 * the `lib` of its compiler.
 */
export interface TemporalValue<Type extends string> {
  readonly [Symbol.toStringTag]: `Temporal.${Type}`
}

/** Milliseconds, or a `Temporal.Duration` without months and years. A day counts as 24 hours. */
export type Duration = number | TemporalValue<'Duration'>

/** A Date, milliseconds like those of `Date.now()`, a `Temporal.Instant` or a `Temporal.ZonedDateTime`. */
export type Time = Date | number | TemporalValue<'Instant' | 'ZonedDateTime'>

/** These settings, with a {@link Duration} for each number of milliseconds. */
export type WithDurations<Settings> = {
  readonly [Name in keyof Settings]: Name extends `${string}Ms` ? Duration : Settings[Name]
}

/** What `lengthOf` gives. */
export type InMilliseconds<Given> = Given extends TemporalValue<'Duration'> ? number : Given

/** @internal The tag of an object, such as `Temporal.Instant`. */
export const tagOf = (value: unknown): unknown =>
  typeof value === 'object' && value !== null ? Reflect.get(value, Symbol.toStringTag) : undefined

/** @internal The milliseconds since 1970 of a {@link Time}. Any other value is returned as it is, for the caller's check. */
export function epochMillisecondsOf(given: unknown): unknown {
  if (typeof given !== 'object') return given
  if (Object.prototype.toString.call(given) === '[object Date]') return (given as Date).getTime()
  const tag = tagOf(given)
  const isExact = tag === 'Temporal.Instant' || tag === 'Temporal.ZonedDateTime'
  return isExact ? Reflect.get(given!, 'epochMilliseconds') : given
}

type Unit = 'years' | 'months' | 'weeks' | 'days' | 'hours' | 'minutes' | 'seconds'
type Units = Readonly<Record<Unit | 'milliseconds' | 'microseconds' | 'nanoseconds', number>>

/**
 * @internal The milliseconds of a `Temporal.Duration`, rounded up so that no wait ends early. Any other value is returned as it
 * is, for the caller's check. `what` names the value in the text that `refusal` gets.
 */
export function lengthOf<Given>(
  given: Given,
  what: string,
  refusal: (text: string) => Error,
): InMilliseconds<Given> {
  if (tagOf(given) !== 'Temporal.Duration') return given as InMilliseconds<Given>
  const units = given as Units
  if (units.years !== 0 || units.months !== 0)
    throw refusal(
      `${what} is ${given}, but months and years have no fixed length. Give days, or count from a date: start.until(start.add(duration)), where start is a Temporal.ZonedDateTime`,
    )
  const hours = (units.weeks * 7 + units.days) * 24 + units.hours
  const seconds = (hours * 60 + units.minutes) * 60 + units.seconds
  const rest = Math.ceil((units.microseconds * 1000 + units.nanoseconds) / 1e6)
  return (seconds * 1000 + units.milliseconds + rest) as InMilliseconds<Given>
}
