// The wrong results that the oracle lets pass, because the manual admits them. Each has its words, and a test
// finds them there. A fault of the product never gets an excuse: it is mended, or becomes a stated limit.

export const EXCUSES = {
  relaxed: 'Relaxed durability can lose the last answered calls',
  'deleted target': 'Those that fail lose their arguments, and cannot be retried',
  'only the caller is told': 'If a half-done call fails, only its caller is told',
  'first arguments': 'A nested call with its own key keeps its first arguments',
  'other arguments': 'so it outlasts a retry, unless those arguments change',
  'key of app and method': 'between a keyed call of the app and one of a method',
  'node after a throw': 'A retry repeats what a branch does through the node after its method has thrown',
  'equal calls': 'Equal calls of parallel branches can swap answers if the timing changes',
  'restored copy':
    'can split transactions and repeat work: a rescue, `force`, `--moved`, or resuming a restored mesh',
} as const

export type Excuse = keyof typeof EXCUSES
