// A worker counts each step between its checkpoints once, and a pool gives each result once.

import { pool } from '../../../node/index.ts'
import { check, type Stage, type Story } from '../stage.ts'
import { Adder, Squarer } from '../workers.ts'

const STEPS = 10
const SUM = (STEPS * (STEPS + 1)) / 2
const POOL_WORKERS = 2
const INPUTS = Array.from({ length: 20 }, (_, n) => n)
const SQUARES = INPUTS.map((input) => input ** 2)

export function computations({ node }: Stage): Story {
  return {
    async run(round) {
      const name = `adder-${round}`
      for (const times of [1, 2])
        check(`the sum of ${name}`, await node.actor(Adder, name).addUp(STEPS), times * SUM)
      await node.deleteActor(Adder, name)
    },
  }
}

async function valuesOf(results: AsyncIterable<{ index: number; value: number }>): Promise<number[]> {
  const all = []
  for await (const result of results) all.push(result)
  return all.sort((a, b) => a.index - b.index).map(({ value }) => value)
}

export function poolJobs({ node }: Stage): Story {
  const squarers = pool(node, Squarer, POOL_WORKERS)
  return {
    async run(round) {
      const job = await squarers.submit(`job-${round}`, INPUTS)
      check(`the results of map ${round}`, await valuesOf(squarers.map(INPUTS)), SQUARES)
      check(`the results of job ${round}`, await valuesOf(job.results()), SQUARES)
      await job.remove()
    },
  }
}
