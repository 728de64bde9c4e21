// Workflows with many steps, and many workflows in one actor or in many.

import assert from 'node:assert/strict'
import type { Workflow } from 'actor-mesh'
import { each } from '../../harness/drive.ts'
import { CHANGE, MANY_CHANGES, Tally } from '../floors.ts'
import { MANY, type Scene, until } from '../scene.ts'

/** The workflows that have ended in this process. Polling each actor would cost more than its workflow. */
let ended = 0

export class Process extends Tally {
  run(texts: string[], isParallel: boolean): void {
    this.workflows.start('steps', this._run, texts, isParallel)
  }
  async _run(flow: Workflow, texts: string[], isParallel: boolean): Promise<void> {
    const steps = texts.map((text, n) => () => flow.step(`step ${n}`, () => text))
    const results: string[] = isParallel ? await flow.all(steps) : []
    if (!isParallel) for (const step of steps) results.push(await step())
    await flow.turn('count', () => {
      this.state.count = results.length
    })
  }
  open(id: string): void {
    this.workflows.start(id, this._wait)
  }
  async _wait(flow: Workflow): Promise<void> {
    await flow.until('released', () => this.state.count < 0)
    await flow.turn('end', () => void ended++)
  }
  release(): void {
    this.state.count = -1
  }
}

const steps: Scene = {
  name: 'workflow-steps',
  size: 90,
  actors: { Process },
  async play({ node, size, inputs, time }) {
    const run = (isParallel: boolean) => async () => {
      const process = node.actor(Process, inputs.id())
      await process.run(inputs.ids(size), isParallel)
      for await (const count of process.watch.count()) if (count === size) return
    }
    await time('a step in turn', size, run(false), CHANGE)
    await time('a step of flow.all', size, run(true), MANY_CHANGES)
  },
}

const inOne: Scene = {
  name: 'workflows-of-one',
  size: 10,
  actors: { Process },
  async play({ node, size, inputs, repeat }) {
    const process = node.actor(Process, 'a')
    await repeat('start one', size, () => process.open(inputs.id()))
    // Each workflow looks at the field that has changed.
    await repeat('a change that all wait on', 50, async (n) => assert.equal(await process.add(), n + 1), {
      growth: 10,
    })
  },
}

const inMany: Scene = {
  name: 'workflows-of-many',
  size: 100,
  actors: { Process },
  async play({ node, size, inputs, time, repeat }) {
    const processes = inputs.ids(size).map((name) => node.actor(Process, name))
    await time('start one', size, () => each(size, MANY, (n) => processes[n]!.open('wait')))
    const list = async () =>
      assert.equal((await node.admin.workflows.list({ limit: 20 })).workflows.length, 20)
    await repeat('list 20', 5, list)
    ended = 0
    await time('end one', size, async () => {
      await each(size, MANY, (n) => processes[n]!.release())
      await until(() => ended === size)
    })
  },
}

export const workflows = [steps, inOne, inMany]
