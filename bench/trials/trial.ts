// Shared parts of the trials: ledgers that record which calls were applied, the condition for a fault, and numbers.

import type { Testnet } from '../../testnet/testnet.ts'

/** The settings of a trial. `say` reports progress to people. */
export interface Trial {
  readonly times: number
  readonly peers: number
  readonly minutes: number
  /** For overload: how long each kind of work is offered. For tracker and pm2: the calm after each event. */
  readonly seconds: number
  /** For crowd and soak: how many they make. */
  readonly actors: number
  /** For soak: calls a second. */
  readonly rate: number
  /** For replacement: the size of all states together. */
  readonly megabytes: number
  /** For crowd: the memory budget of each host, in MiB. */
  readonly memoryMb: number | undefined
  /** For chaos and scenarios: the first seed, runs at a time, clients per peer, and milliseconds between two operations of a client. */
  readonly first: number
  readonly parallel: number
  readonly clients: number
  readonly pace: number
  /** For damaged files, scenarios, overload, rude-user and crowd: a regular expression that selects some of them. */
  readonly only: string
  readonly say: (line: string) => void
  readonly teardown: (end: () => Promise<void>) => void
}

/** `ok` decides the exit code. Everything else is for the reader. */
export interface Outcome {
  readonly ok: boolean
  readonly [metric: string]: unknown
}

export const NAMES: readonly string[] = Array.from({ length: 12 }, (_, i) => `ledger-${i}`)

export const running = (net: Testnet): readonly number[] =>
  net.peers.filter((peer) => peer.state.kind === 'running').map((peer) => peer.number)

/** Adds one token to every ledger. The running peers take turns as callers. */
export async function addToAll(net: Testnet, token: string, names: readonly string[] = NAMES): Promise<void> {
  const through = running(net)
  await Promise.all(
    names.map((name, i) => net.call(through[i % through.length] as number, 'Ledger', name, 'add', [token])),
  )
}

/** Finds mistakes in the ledgers: acknowledged tokens that are missing, doubled or out of order. */
export async function mistakes(net: Testnet, tokens: readonly string[]): Promise<readonly string[]> {
  const [through] = running(net)
  const wrong: string[] = []
  for (const name of NAMES) {
    const held = await net.call(through as number, 'Ledger', name, 'tokens')
    if (JSON.stringify(held) !== JSON.stringify(tokens))
      wrong.push(`${name} holds ${JSON.stringify(held)} instead of ${JSON.stringify(tokens)}`)
  }
  return wrong
}

export const round = (value: number, digits = 0): number => Number(value.toFixed(digits))

export function spread(values: readonly number[]): { p50: number; max: number; n: number } {
  const sorted = [...values].sort((a, b) => a - b)
  return {
    p50: round(sorted[Math.floor((sorted.length - 1) / 2)] ?? 0),
    max: round(sorted.at(-1) ?? 0),
    n: sorted.length,
  }
}

export const sleep = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms))
