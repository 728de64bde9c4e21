// What the fuzzer has to know about a decoder.

import type { Envelope } from './envelopes.ts'

export interface Target<Value = unknown> {
  /** Valid inputs, made by the code that writes such bytes. They are the same in every run. */
  readonly seeds: readonly Uint8Array[]
  /** Decodes the bytes, and uses the result as its first reader would. Its time and memory are measured. */
  read(bytes: Buffer): Value | Promise<Value>
  /** The class of the errors that `read` may throw. Without it, any error is a finding. */
  readonly refusal?: abstract new (
    ...args: never[]
  ) => Error
  /** Throws if the result of `read` is wrong. It is not measured. */
  check?(value: Value, bytes: Buffer): void
  /** For bytes with checksums or lengths, which would stop nearly every changed input at once. */
  readonly envelope?: Envelope
  /** Executions in one round; 100 by default. Targets that use a file or a socket get fewer. */
  readonly share?: number
}

export type Targets = Readonly<Record<string, Target>>

/** Lets the compiler find the type of the value. */
export const target = <Value>(described: Target<Value>): Target => described
