// Temporal and its types. The codec needs Temporal too, so checkpoint/temporal.ts is where it comes from.

export { globalTemporal, temporal } from '../../checkpoint/temporal.ts'

export type Instant = Temporal.Instant
export type PlainDateTime = Temporal.PlainDateTime
export type ZonedDateTime = Temporal.ZonedDateTime
