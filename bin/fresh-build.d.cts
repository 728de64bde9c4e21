/** What changes when a file does. `path` is relative to the project. */
export function stampOf(path: string): string
export function isFresh(): boolean
