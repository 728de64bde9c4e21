// What docs/reference/releases.md promises, as a text: each export with its declaration, each command with its options, the exit
// codes and the metrics. The members of the types are the options, the events and the codes of errors.

import { Command } from 'commander'
import { type Declaration, readApi } from '../build/api-reference.ts'
import { loadCommands } from '../cli/commands.ts'
import type { CommandSpec } from '../cli/helpers/command.ts'
import { EXIT } from '../cli/helpers/exit-codes.ts'
import { makeInstruments } from '../node/ops/metrics/instruments.ts'
import type { InstrumentOptions } from '../node/ops/metrics/meter.ts'

/** `entries`: the folders of `dist` that users can import. */
export async function publicApi(dist: string, entries: readonly string[]): Promise<string> {
  const exports = entries.flatMap((entry) => {
    const { exported, parts } = readApi(dist, [entry])
    return [`# ${entry}`, ...linesOf(exported), `# ${entry}: parts of these`, ...linesOf(parts)]
  })
  const commands = (await loadCommands()).flatMap((spec) => usagesOf(spec, 'mesh'))
  const exitCodes = Object.entries(EXIT).map(([meaning, code]) => `${code} ${meaning}`)
  const lines = [exports, '# commands', commands, '# exit codes', exitCodes, '# metrics', metricsOfPeers()]
  return `${lines.flat().join('\n')}\n`
}

function metricsOfPeers(): readonly string[] {
  const lines: string[] = []
  const noting =
    (kind: string) =>
    (name: string, { unit }: InstrumentOptions) => {
      lines.push(`${name} ${kind} ${unit}`)
      return { record() {}, add() {} }
    }
  const meter = {
    createHistogram: noting('histogram'),
    createCounter: noting('counter'),
    createObservableCounter: noting('counter'),
    createObservableGauge: noting('gauge'),
    addBatchObservableCallback() {},
    removeBatchObservableCallback() {},
  }
  makeInstruments(meter, () => [])
  return lines.sort()
}

const linesOf = (declarations: readonly Declaration[]): readonly string[] =>
  declarations
    .toSorted((a, b) => (a.name < b.name ? -1 : 1))
    .map(({ code }) => code.replaceAll(/ *\/\*\*.*?\*\/\n|readonly /gs, ''))

function usagesOf({ usage, options, subcommands = [] }: CommandSpec, parent: string): readonly string[] {
  const command = new Command()
  options?.(command)
  const own = [parent, usage, ...command.options.map(({ long }) => long)].join(' ')
  return [own, ...subcommands.flatMap((each) => usagesOf(each, `${parent} ${usage}`))]
}
