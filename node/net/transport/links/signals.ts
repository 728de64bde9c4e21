// The frames of the control lane: one byte for the kind, and for most kinds a number of six bytes.

export const Signal = {
  ping: 1,
  pong: 2,
  /** Follows data, and asks for a `receipt`. Marks are numbered from 1. */
  mark: 3,
  /** Everything up to the mark with that number has arrived. */
  receipt: 4,
  /** For so many milliseconds, the sender's oldest frame has been under way. 0: its transfer is over. */
  lag: 5,
  /** The sender dials a control connection, which will show this random number. */
  expect: 6,
} as const
export type Signal = (typeof Signal)[keyof typeof Signal]

const VALUE_BYTES = 6

const lengthOf = (kind: number): number => (kind <= Signal.pong ? 1 : 1 + VALUE_BYTES)

export function writeSignal(kind: Signal, value = 0): Uint8Array {
  const bytes = Buffer.allocUnsafe(lengthOf(kind))
  bytes[0] = kind
  if (bytes.length > 1) bytes.writeUIntBE(value, 1, VALUE_BYTES)
  return bytes
}

const LAST_KIND = Math.max(...Object.values(Signal))

/** A kind that only a newer release knows, and that a link ignores. */
export const isNewerSignal = ([kind = 0]: Uint8Array): boolean => kind > LAST_KIND

/** Undefined for bytes that are no signal. */
export function readSignal(bytes: Uint8Array): { readonly kind: Signal; readonly value: number } | undefined {
  const kind = Object.values(Signal).find((each) => each === bytes[0])
  if (kind === undefined || bytes.length !== lengthOf(kind)) return undefined
  return { kind, value: bytes.subarray(1).reduce((value, byte) => value * 256 + byte, 0) }
}
