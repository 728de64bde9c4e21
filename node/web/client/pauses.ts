/** The pause after so many failures in a row. It has jitter, so that the clients of a lost peer do not return all at once. */
export function pauseMs(failures: number, longestMs: number, retryAfter = 0): number {
  const ms = Math.min(100 * 2 ** failures, longestMs)
  return 1000 * retryAfter + (ms * (1 + Math.random())) / 2
}

export type TimeoutHandle = ReturnType<typeof setTimeout> | undefined
