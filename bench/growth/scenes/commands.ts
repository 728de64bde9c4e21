// The commands, against a running peer with many actors, records, keys, workflows and dead letters. A command's own process counts.

import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { cpSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { each } from '../../harness/drive.ts'
import { Tally } from '../floors.ts'
import { type Floor, MANY, type Scene } from '../scene.ts'
import { Measurer } from './computing.ts'
import { Fragile, makeDeadLetters, Sender } from './messages.ts'
import { openTickets, Ticket } from './queries.ts'
import { Process } from './workflows.ts'

const runNode = async (...args: string[]): Promise<string> =>
  (await promisify(execFile)(process.execPath, args, { maxBuffer: 2 ** 28 })).stdout

/** Returns the path of the command. Beside its sources, as in a clone, it would run those and not the build. */
function install(directory: string): string {
  const ofPackage = (path: string) => new URL(path, import.meta.resolve('actor-mesh/package.json'))
  cpSync(ofPackage('bin/'), join(directory, 'bin'), { recursive: true, dereference: true })
  for (const name of ['dist', 'package.json']) symlinkSync(ofPackage(name), join(directory, name))
  return join(directory, 'bin/mesh.mjs')
}

const scene: Scene = {
  name: 'commands',
  size: 150,
  actors: { Ticket, Process, Sender, Fragile, Measurer },
  options: () => ({ control: true }),
  async play({ node, size, inputs, directory, time }) {
    const items = inputs.items(size)
    const { id } = items[0]!
    await openTickets(node, items)
    await each(size, MANY, (n) => node.actor(Process, items[n]!.id).open('wait'))
    await each(size, MANY, (n) => node.kv.put(items[n]!.id, items[n]!.text))
    await each(size, 4, () => node.actor(Tally, 'a').add())
    await makeDeadLetters(node, inputs.ids(size))

    const program = install(directory)
    const mesh = (...args: string[]) => runNode(program, ...args, '--data-dir', join(directory, 'data'))
    const floor: Floor = {
      name: 'an empty Node.js',
      items: 5,
      work: () => each(5, 1, () => runNode('-e', '0')),
    }
    /** `expected` is a part of the output. */
    const row = (name: string, args: string[], expected: string, growth = 1) =>
      time(
        `mesh ${name}`,
        1,
        async () => {
          const output = await mesh(...name.split(' '), ...args)
          assert(output.includes(expected), output)
        },
        growth === 1 ? { floor } : { growth },
      )

    await row('status', [], 'dead letter')
    await row('call', ['Tally/a', 'count'], `${size}`)
    await row('explain', ['Tally/a'], 'Tally/a')
    await row('actors', ['--type', 'Ticket'], 'Ticket')
    await row('actors state', [`Ticket/${id}`], items[0]!.text)
    await row('actors find', ['Ticket', 'byId', '--limit', '20'], items.map((item) => item.id).toSorted()[0]!)
    await row('actors history', ['Tally/a', '--limit', '20'], 'add')
    await row('workflows', ['--limit', '20'], 'wait')
    await row('dead-letters', [], 'Fragile')
    await row('kv get', [id], items[0]!.text)
    await row('export', ['Ticket'], id, 10)

    const file = join(directory, 'lines')
    const lines = items.map((item) =>
      JSON.stringify({ name: item.id, state: { count: item.score }, version: 0 }),
    )
    writeFileSync(file, lines.join('\n'))
    await row('import', ['Tally', file], `${size}`, 10)
    assert.equal(await node.actor(Tally, id).count(), items[0]!.score)
    writeFileSync(file, items.map(({ text }) => text).join('\n'))
    await row('submit', ['Measurer', file, '--text', '--name', 'job', '--workers', '2'], 'job', 10)
    await row('backup', [join(directory, 'backup')], 'backup', 10)
  },
}

export const commands = [scene]
