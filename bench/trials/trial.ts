// Shared parts of the trials: their settings, their outcome, and numbers.

/** The settings of a trial. `say` reports progress to people. */
export interface Trial {
  readonly times: number
  readonly peers: number
  readonly minutes: number
  /** For pm2: the calm after each event. */
  readonly seconds: number
  /** For pm2: a folder that keeps the builds of the tracker, and pm2, for later runs. */
  readonly builds: string | undefined
  /** For crowd and soak: how many they make. */
  readonly actors: number
  /** For soak: calls a second. */
  readonly rate: number
  /** For crowd: the memory budget of each host, in MiB. */
  readonly memoryMb: number | undefined
  /** For damaged files: how many meshes run at a time. */
  readonly parallel: number
  /** For scenarios and month: the first seed. For scenarios: clients per peer, and milliseconds between two operations of a client. */
  readonly first: number
  /** For rude-growth: the accounts of the rude user, up to three. */
  readonly clients: number
  readonly pace: number
  /** For damaged files, scenarios, rude-user, rude-growth, crowd, soak and month: a regular expression that selects some of them. */
  readonly only: string
  readonly say: (line: string) => void
  readonly teardown: (end: () => Promise<void>) => void
}

/** `ok` decides the exit code. Everything else is for the reader. */
export interface Outcome {
  readonly ok: boolean
  readonly [metric: string]: unknown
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
