// `mesh testnet deploy`: rolls the present code through a testnet in the background.

import { fileURLToPath } from 'node:url'
import { readTestnet } from '../../testnet/background/state.ts'
import type { DeployStep } from '../../testnet/deploy.ts'
import type { CommandSpec } from '../helpers/command.ts'
import { loadActors } from '../helpers/load-actors.ts'
import { count } from '../helpers/output.ts'
import { dirOption, testnetDir, testnetOf } from './background.ts'

export const deployCommand: CommandSpec = {
  usage: 'deploy',
  summary: 'Restart one peer after the other with the present code.',
  details:
    'Each peer hands its actors over, and starts with the module of --actors as it is now. The next one follows when all serve again. If a peer does not start, the deployment stops, and the next deployment begins with that peer.',
  options: (command) => void dirOption(command),
  async run(run) {
    const net = testnetOf(run)
    const { peers } = await net.status()
    // A module that does not even load should cost no peer.
    await loadActors(fileURLToPath(readTestnet(testnetDir(run))!.actors), run.io.cwd)
    if (run.io.isTty) run.io.err(`deploying to ${count(peers.length, 'peer')}\n`)
    const answer = await net.deploy(peers.length)
    run.print(answer, () => answer.deployed.map(lineOf).join(''))
    return undefined
  },
}

function lineOf({ peer, tookMs, handedOver }: DeployStep): string {
  const remark = handedOver === false ? ', without a complete hand-over' : ''
  return `peer ${peer} runs the new code after ${(tookMs / 1000).toFixed(1)} s${remark}\n`
}
