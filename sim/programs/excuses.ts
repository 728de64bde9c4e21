// All that the oracle lets pass. A judge has no other way to look away than `Excuses.allow`, so each use is counted.
// A fault of the product never gets an excuse: it is mended, or becomes a stated limit.

/** What the manual states. Each has its words, and a test finds them there. */
export const STATED = {
  relaxed: 'Relaxed durability can lose the last answered calls',
  'only the caller is told': 'If a half-done call fails, only its caller is told',
  'other arguments': 'so it outlasts a retry, unless those arguments change',
  'key of app and method': 'between a keyed call of the app and one of a method',
  'node after a throw': 'A retry repeats what a branch does through the node after its method has thrown',
  'equal calls': 'Equal calls of parallel branches can swap answers if the timing changes',
  'restored copy':
    'can split transactions and repeat work: a rescue, `force`, `--moved`, or resuming a restored mesh',
  'forced retry': 'can split transactions and repeat work: a rescue, `force`',
  'payment without once': 'Give them the `idempotencyKey`, inside `once`',
  'outside effect on a lost host': 'can repeat or arrive late, because a crash hides whether they happened',
  'open call through the node': 'can be lost or repeated, because no call stands for it',
  'answer before a once': 'It gets the same answers up to there',
  'work of the last release': 'ends under the rules with which it began',
  'own work of a deleted actor': 'its alarms, and its sends to itself',
  'deleted letter': 'earlier dead letters for the actor',
  deadlock: 'REENTRANT_CALL',
} as const

/** Where the notes cannot tell a right outcome from a wrong one, each with the reason. */
const BLIND_SPOTS = {
  'wiped note': 'the work has ended before an operator deleted its actor, and its note with it',
  'erased letter': 'a letter without arguments may stand for any work with its target and method',
  'cancelled work': 'the actor has cancelled all its alarms and workflows, at a moment that no note has',
  'next life': 'the count of notes begins anew when an actor is deleted',
  'retried letter': "an operator's retry gives a call its effect after its caller was told of a failure",
  'repeated call': 'an error speaks only of the last of the calls with one key',
  'earlier attempt':
    'a keyed call of an attempt that has thrown stands, but no note has what that attempt saw',
  'kept answer': 'a retry or a repeated key gives an answer that is older than those of later calls',
  'new attempt': 'work that has thrown, or that its host has lost unseen, asks again',
  'outage of a crashed host':
    'a run hears that its call has not left, but its host crashes before it has stored that',
  'closed connection': 'a connection may close at any fault',
} as const

export type Excuse = keyof typeof STATED | keyof typeof BLIND_SPOTS

export class Excuses {
  /** Those that a judge has asked for, whether or not it has needed them. */
  readonly asked = new Set<Excuse>()
  readonly #withheld: ReadonlySet<Excuse>

  constructor(withheld: ReadonlySet<Excuse> = new Set()) {
    this.#withheld = withheld
  }

  /** Whether the judge may look away: the excuse applies, and is not withheld. */
  allow(excuse: Excuse, applies: boolean | undefined): boolean {
    if (applies) this.asked.add(excuse)
    return applies === true && !this.#withheld.has(excuse)
  }
}

export interface Finding {
  /** The same words for all findings of one kind. */
  readonly kind: string
  /** The operation, or other details. */
  readonly about: string
}

export interface Verdict {
  readonly findings: Finding[]
  /** Without any one of these, there would be further findings. */
  readonly excuses: Excuse[]
}

/** Judges with all excuses, and then withholds one after the other, to see which the outcome needs. */
export function verdictOf(judge: (excuses: Excuses) => Finding[]): Verdict {
  const all = new Excuses()
  const findings = judge(all)
  const withheld = new Set<Excuse>()
  const needed: Excuse[] = []
  // Withholding an excuse can lead a judge to ask for another one, which then joins the loop.
  for (const excuse of all.asked) {
    const fewer = new Excuses(new Set([...withheld, excuse]))
    if (judge(fewer).length > findings.length) needed.push(excuse)
    else {
      withheld.add(excuse)
      for (const other of fewer.asked) all.asked.add(other)
    }
  }
  return { findings, excuses: needed }
}
