// `mesh testnet kill`, `freeze`, `thaw`, `start`, `cut`, `heal`: faults for the peers of a testnet, and their end.

import { argument, type CommandSpec, type CommonOptions } from '../helpers/command.ts'
import { parsePeer } from '../helpers/parse.ts'
import { dirOption, testnetOf } from './background.ts'

/** A command for one peer. `done`: describes the peer afterwards. */
const forPeer = (name: 'kill' | 'freeze' | 'thaw', summary: string, done: string): CommandSpec => ({
  usage: `${name} <peer>`,
  summary,
  options: (command) => void dirOption(command),
  async run(run) {
    const peer = parsePeer(argument(run, 0))
    await testnetOf(run).send(`POST /v1/${name}`, { peer })
    run.print({ [done]: peer }, () => `peer ${peer} is ${done}\n`)
    return undefined
  },
})

const start: CommandSpec = {
  usage: 'start <peer>',
  summary: 'Start a killed peer again with its disk.',
  options: (command) => {
    dirOption(command).option('--wipe', 'as a new peer, with an empty disk', false)
  },
  async run(run) {
    const peer = parsePeer(argument(run, 0))
    const { wipe } = run.options<CommonOptions & { readonly wipe: boolean }>()
    await testnetOf(run).start(peer, wipe)
    run.print({ started: peer }, () => `peer ${peer} is started\n`)
    return undefined
  },
}

const cut: CommandSpec = {
  usage: 'cut <from> <to>',
  summary: 'Cut the link between two peers.',
  details: 'Data that is sent meanwhile arrives after the repair, as with an unplugged cable.',
  options: (command) => {
    dirOption(command).option('--one-way', 'only the direction from the first to the second', false)
  },
  async run(run) {
    const [from, to] = [parsePeer(argument(run, 0)), parsePeer(argument(run, 1))]
    const { oneWay } = run.options<CommonOptions & { readonly oneWay: boolean }>()
    await testnetOf(run).send('POST /v1/cut', { from, to, oneWay })
    run.print({ cut: { from, to, oneWay } }, () => `cut: ${from} ${oneWay ? '→' : '↔'} ${to}\n`)
    return undefined
  },
}

const heal: CommandSpec = {
  usage: 'heal',
  summary: 'Repair every link.',
  options: (command) => void dirOption(command),
  async run(run) {
    await testnetOf(run).send('POST /v1/heal', {})
    run.print({ healed: true }, () => 'every link is whole\n')
    return undefined
  },
}

export const FAULT_COMMANDS: readonly CommandSpec[] = [
  forPeer('kill', 'Kill a peer (kill -9).', 'killed'),
  start,
  forPeer('freeze', 'Freeze a peer (SIGSTOP): its process stays, but does nothing.', 'frozen'),
  forPeer('thaw', 'Resume a frozen peer (SIGCONT).', 'thawed'),
  cut,
  heal,
]
