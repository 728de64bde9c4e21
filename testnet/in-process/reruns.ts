// Compares the runs of each method and step, for `everyCrash`. A method that makes an actor with a random name makes a
// second one in its rerun. No peer can see that: the host that knew the first name is gone. A test mesh has seen both runs.

import type { CallId } from '../../checkpoint/records/call-table.ts'
import { readPath, siblingPlace } from '../../checkpoint/records/nested-path.ts'
import { nameOfCall } from '../../node/kernel/call/keys.ts'
import type { OnRun } from './runs.ts'

interface ObservedCall {
  readonly id: string
  /** Its actor and method. */
  readonly to: string
  /** A call that replaces another one here makes its rerun fail by itself [ambiguous-rerun-fails]. */
  readonly place: string
}

/** A method or a step. Each checkpoint begins another, because no rerun goes back before it. */
interface RerunnableWork {
  readonly name: string
  /** Those of all its runs. */
  readonly calls: ObservedCall[]
  /** Those of the last run that has returned. */
  final?: readonly ObservedCall[]
}

const ADVICE = 'Take times and IDs from this.context.time and this.context.randomUUID()'

export class Reruns {
  readonly #works = new Map<string, RerunnableWork>()
  readonly #recorded = new Set<string>()

  readonly onRun: OnRun = ({ method, kind, scope: { calls, chain } }) => {
    if (calls === undefined) return undefined
    const name = `${kind === 'stateless' ? 'a step of ' : ''}${chain.at(-1)}.${method}`
    const own = new Map<RerunnableWork, ObservedCall[]>()
    calls.onCall = (callId, call) => {
      const { id, throws = 0 } = calls.seed
      const work = this.#works.get(`${id} ${throws}`) ?? { name, calls: [] }
      this.#works.set(`${id} ${throws}`, work)
      const place = siblingPlace(readPath(callId.path)!)
      const made = { id: nameOfCall(callId), to: `${call.target.key}.${call.method}`, place }
      own.set(work, [...(own.get(work) ?? []), made])
      work.calls.push(made)
    }
    return () => {
      for (const [work, final] of own) work.final = final
    }
  }

  recorded(call: CallId): void {
    this.#recorded.add(nameOfCall(call))
  }

  /** A sentence for each call that has taken effect, in whose place the last run has made another. */
  get missed(): readonly string[] {
    return this.#effects().flatMap(({ name, final, call, hasNewEffects }) =>
      !hasNewEffects || final.some(({ place }) => place === call.place)
        ? []
        : `The rerun of ${name} does not repeat its call of ${call.to}, whose effect stays. It calls ${[...new Set(final.map(({ to }) => to))].join(', ')}. ${ADVICE}, or use a send`,
    )
  }

  #effects() {
    return [...this.#works.values()].flatMap(({ name, calls, final }) => {
      if (final === undefined) return []
      const effects = calls.filter(({ id }) => this.#recorded.has(id))
      const earlier = new Set(calls.filter((call) => !final.includes(call)).map(({ place }) => place))
      const hasNewEffects = effects.some(({ place }) => !earlier.has(place))
      return effects.map((call) => ({ name, final, call, hasNewEffects }))
    })
  }
}
