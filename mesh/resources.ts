// Resources that peers offer and shards need, by name: `gpu`, `slots`, or whatever an app counts. Amounts are compared
// in whole thousandths, so that three times 0.1 is 0.3.

/** Amounts by name, each a multiple of 0.001 from 0 to {@link MAX_AMOUNT}. */
export type Resources = Readonly<Record<string, number>>

/** The cores of a peer. Workers are spread in proportion to them [workers-spread]. */
export const CPU = 'cpu'

/** Enough for the bytes of a machine's memory. Two such amounts in thousandths still add up exactly. */
export const MAX_AMOUNT = 1e12

export const isAmount = (value: unknown): value is number =>
  typeof value === 'number' && value >= 0 && value <= MAX_AMOUNT && Math.round(value * 1000) / 1000 === value

export const thousandths = (amount: number): number => Math.round(amount * 1000)
export const fromThousandths = (amount: number): number => amount / 1000

export const amountOf = (resources: Resources | undefined, name: string): number =>
  resources !== undefined && Object.hasOwn(resources, name) ? (resources[name] ?? 0) : 0
