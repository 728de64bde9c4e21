// `mesh testnet`: runs the demo on this machine, with live progress and a table at the end. Its subcommands control a
// lasting testnet.

import { type DemoResult, runDemo } from '../../testnet/demo/demo.ts'
import type { CommandSpec, CommonOptions } from '../helpers/command.ts'
import { EXIT } from '../helpers/exit-codes.ts'
import { LiveLines } from '../helpers/live.ts'
import { MAX_TESTNET_PEERS, parseCount } from '../helpers/parse.ts'
import { warnIfCrowded, withoutDump } from '../helpers/testnet-errors.ts'
import { resultJson, resultText } from '../helpers/testnet-text.ts'
import { downCommand, lsCommand, upCommand } from './background.ts'
import { deployCommand } from './deploy.ts'
import { FAULT_COMMANDS } from './faults.ts'
import { logsCommand } from './logs.ts'

interface Options extends CommonOptions {
  readonly peers: number
  readonly actors: number
  readonly seconds: number
  readonly rate: number
}

export const testnetCommand: CommandSpec = {
  usage: 'testnet',
  summary: 'Run the demo: kill peers under load, and count lost calls.',
  details: `Starts peers on this machine under a steady load of durable calls. It kills the busiest host with kill -9, then the head, and starts both again. At the end it compares the acknowledged calls with the state of the actors. It exits with 1 if a call was lost or applied twice, or if an actor did not return.

The commands below are for a testnet that stays in the background: "mesh testnet up" starts one, "mesh testnet down" ends it.`,
  subcommands: [upCommand, lsCommand, deployCommand, ...FAULT_COMMANDS, logsCommand, downCommand],
  options: (command) => {
    const counted = (flag: string, min: number, max: number) => (text: string) =>
      parseCount(text, flag, min, max)
    command
      .option('--peers <n>', 'peers, from 4', counted('--peers', 4, MAX_TESTNET_PEERS), 5)
      .option('--actors <n>', 'actors', counted('--actors', 1, 10_000), 50)
      .option(
        '--seconds <n>',
        'duration of the load in seconds, without the recoveries',
        counted('--seconds', 1, 3600),
        8,
      )
      .option('--rate <n>', 'calls per second, all peers together', counted('--rate', 1, 100_000), 250)
  },
  async run(run) {
    const { json, peers, actors, seconds, rate } = run.options<Options>()
    // stdout gets only the JSON. Programs that want the progress read stderr.
    const live = new LiveLines(
      json ? run.io.err : run.io.out,
      run.io.isTty && !json ? run.io.steer : undefined,
    )
    warnIfCrowded(run.io, peers)
    const ends: (() => Promise<void>)[] = []
    const stopListening = run.io.onSignal(() => {
      void Promise.all(ends.map((end) => end())).finally(() => run.io.exit(EXIT.interrupted))
    })
    let result: DemoResult
    try {
      result = await runDemo({
        peers,
        actors,
        seconds,
        rate,
        teardown: (end) => void ends.push(end),
        onProgress: ({ waiting, leftMs, ...progress }) => {
          const away = waiting > 0 ? [`${waiting} actors not back yet`] : []
          live.show({
            ...progress,
            notes: [...away, `about ${Math.max(1, Math.round(leftMs / 1000))} s left`],
          })
        },
      })
    } catch (error) {
      throw withoutDump(error)
    } finally {
      live.end()
      stopListening()
    }
    run.print(resultJson(result), () => resultText(result))
    return result.ok ? EXIT.ok : EXIT.failed
  },
}
