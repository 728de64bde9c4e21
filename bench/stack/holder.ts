// How much of a machine's work falls to the holder of its data directory, and to how many cores that limits the machine.
//
// All processes get the same share of the requests and of the actors. So what the holder's main thread does beyond that of
// another process is its work for the machine. More processes take the rest off the holder, but not that work. The
// machine is at its limit when that work fills one core, and then uses as many cores as all its work is larger.

import { mainThreadUs, processorUs } from '../harness/processor.ts'
import { spread } from '../harness/statistics.ts'
import { aligned, short } from '../harness/table.ts'

export const PROCESSES = 4

/** The processes of one machine, the holder first. */
export type MachineProcesses = readonly { readonly pid: number }[]

/** Processor time in microseconds, summed over the machines. */
export interface HolderTimes {
  /** Of all threads of all processes. */
  readonly all: number
  /** Of all threads of the holders. */
  readonly holder: number
  /** By which the main threads of the holders exceed the mean of the other main threads. */
  readonly forMachine: number
}

const added = (list: readonly HolderTimes[]): HolderTimes => ({
  all: list.reduce((sum, { all }) => sum + all, 0),
  holder: list.reduce((sum, { holder }) => sum + holder, 0),
  forMachine: list.reduce((sum, { forMachine }) => sum + forMachine, 0),
})

/** Starts a measurement, which the returned function ends. */
export function measureHolders(machines: readonly MachineProcesses[]): () => HolderTimes {
  const read = (): HolderTimes =>
    added(
      machines.map(([holder, ...others]) => ({
        all: processorUs([holder!, ...others]),
        holder: processorUs([holder!]),
        forMachine: mainThreadUs([holder!]) - mainThreadUs(others) / others.length,
      })),
    )
  const { all, holder, forMachine } = read()
  return () => added([read(), { all: -all, holder: -holder, forMachine: -forMachine }])
}

type HolderTurn = { readonly name: string; readonly perSecond: number; readonly holders: HolderTimes }

function cells(turns: readonly HolderTurn[]): readonly string[] {
  const { all, holder, forMachine } = added(turns.map(({ holders }) => holders))
  return [
    short((100 * holder) / all),
    short((100 * forMachine) / all),
    forMachine > 0 ? short(all / forMachine) : 'none',
  ]
}

export function holderTable(title: string, all: readonly HolderTurn[]): string {
  return aligned([
    [
      title,
      'requests a second',
      'holder, % of the processor time',
      'its main thread for the machine, %',
      'limit, cores',
    ],
    ...Array.from(
      Map.groupBy(all, ({ name }) => name),
      ([name, turns]) => [
        name,
        short(spread(turns.map(({ perSecond }) => perSecond)).median),
        ...cells(turns),
      ],
    ),
    ['all phases', '', ...cells(all)],
  ])
}
