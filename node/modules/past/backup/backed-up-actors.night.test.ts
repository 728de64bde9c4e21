import { mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { CLOSE } from '../../../api/close.ts'
import { Actor, createNode } from '../../../index.ts'
import { actorsIn } from './backed-up-actors.ts'

const key = '7'.repeat(64)

class Notes extends Actor {
  override state = { all: [] as string[] }
  add(text: string): void {
    this.state.all.push(text)
  }
}

test('each actor comes once with its newest state, however many partitions there are', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'backed-up-'))
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }))
  const file = join(directory, 'backup')
  const model = new Map<string, string[]>()
  // Each start has a journal of its own, so the chains of large states span several. The largest records have parts.
  for (let round = 0; round < 3; round++) {
    const node = await createNode({ dataDir: join(directory, 'data'), actors: { Notes } })
    onTestFinished(() => node[CLOSE]())
    const names = Array.from({ length: 60 - 10 * round }, (_, n) => n)
    await Promise.all(
      names.map(async (n) => {
        const text = `${round}`.repeat(round > 0 ? 10 : n === 0 ? 2_500_000 : 500 * n)
        await node.actor(Notes, `${n}`).add(text)
        model.set(`Notes/${n}`, [...(model.get(`Notes/${n}`) ?? []), text])
      }),
    )
    // The next round makes it anew.
    await node.deleteActor(Notes, `${round + 1}`)
    model.delete(`Notes/${round + 1}`)
    if (round === 2) await node.admin.backup(file, { key })
    await node[CLOSE]()
  }

  for (const partitionBytes of [2 ** 30, 2 ** 19, 2 ** 12]) {
    const found: [string, unknown][] = []
    for await (const [actor, stored] of actorsIn(
      { url: file, key },
      {
        partitionBytes,
        directory,
        isWanted: (type) => type === 'Notes',
        makeRef: () => undefined,
        pause: async () => {},
        spend: () => {},
      },
    ))
      found.push([actor, stored instanceof Error ? stored : (stored.state as Notes['state']).all])
    expect(found).toHaveLength(model.size)
    expect(new Map(found)).toEqual(model)
  }
  expect(readdirSync(directory).sort()).toEqual(['backup', 'data'])
})
