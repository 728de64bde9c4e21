// What happens to machines on ordinary days, and every order in which it can happen to three of them.

/** In the order of their IDs. So `a` is the head at first, and `b` is the next to try. */
export const MACHINES = ['a', 'b', 'c', 'd', 'e'] as const
export type Machine = (typeof MACHINES)[number]

/** run.ts has their effects. */
export type Kind = 'stop' | 'kill' | 'power' | 'cut' | 'wipe' | 'return' | 'kill-holder' | 'kill-process'
export type Event = `${Kind} ${Machine}` | 'wait'

export const partsOf = (event: Event) => event.split(' ') as [Kind, Machine] | ['wait', undefined]

/** The events that change something after these. One disk is lost at most. */
function after(events: readonly Event[], hasProcesses: boolean): Event[] {
  const parts = events.map(partsOf)
  const possible = MACHINES.slice(0, 3).flatMap((machine) => {
    const last = parts.findLast(([kind, of]) => of === machine && kind !== 'kill-process')?.[0] ?? 'return'
    const kinds: Kind[] = [last === 'return' ? 'cut' : 'return']
    if (last === 'return' || last === 'cut') kinds.push('stop', 'kill', 'power')
    if (hasProcesses && (last === 'return' || last === 'cut')) kinds.push('kill-holder', 'kill-process')
    if (!parts.some(([kind]) => kind === 'wipe')) kinds.push('wipe')
    return kinds.map((kind): Event => `${kind} ${machine}`)
  })
  return events.length === 0 || events.at(-1) === 'wait' ? possible : [...possible, 'wait']
}

/** The same with `b` and `c` exchanged. They differ only in which of them tries first to become head. */
export const mirrored = (events: readonly Event[]): Event[] =>
  events.map((event): Event => {
    const [kind, machine] = partsOf(event)
    return machine === 'b' ? `${kind} c` : machine === 'c' ? `${kind} b` : event
  })

/** All sequences of up to that many events, the short ones first. Of two mirror images, the one that names `b` first. */
export function sequences(most: number, hasProcesses = false): (readonly Event[])[] {
  const all: Event[][] = [[]]
  for (const events of all) {
    if (events.length === most) break
    const namesB = events.some((event) => partsOf(event)[1] === 'b')
    for (const event of after(events, hasProcesses))
      if (namesB || partsOf(event)[1] !== 'c') all.push([...events, event])
  }
  return all.slice(1)
}
