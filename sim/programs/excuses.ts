// The wrong results that the oracle lets pass, because docs/guarantees.md admits them. Each has the words of that page, and a test
// finds them there. A fault of the product never gets an excuse: it is mended, or becomes a stated limit.

export const EXCUSES = {
  relaxed: 'Relaxed durability loses answered calls with their keys',
  'deleted target': 'A deletion erases the dead letters and the own sends of its actor',
  'only the caller is told': 'If a deletion or an error ends a half-done call, only its caller is told',
  'first arguments': 'A call with a key keeps its first arguments',
  'other arguments': "That key changes with a call's arguments",
  'key of app and method': 'between a keyed call of the app and one of a method',
  'node after a throw': 'A retry repeats what a branch does through the node after its method has thrown',
  'equal calls': 'Equal calls of parallel branches can swap answers if the timing changes',
  'restored copy': 'A resumed restore repeats what the original did later',
} as const

export type Excuse = keyof typeof EXCUSES
