// A consumer on real peers, through a restore.

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { CLOSE } from '../../api/close.ts'
import { Actor, createNode, defineMesh, restoreMesh } from '../../index.ts'

const PATIENT = { timeout: 30_000 }

class Note extends Actor {
  override state = { text: '' }
  write(text: string): void {
    this.state.text = text
  }
}

test('[token-only-rises]: a restored mesh discards the copy, which has states from after the backup', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'consumers-'))
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }))
  const rows = new Map<string, string | undefined>()
  const tokens: number[] = []
  const app = defineMesh({
    actors: { Note },
    consumers: {
      table: {
        actor: 'Note',
        reset: () => rows.clear(),
        handle(changes, { fencingToken }) {
          tokens.push(fencingToken)
          for (const { name, state } of changes) rows.set(name, state?.text)
        },
      },
    },
  })
  const start = async (name: string) => {
    const node = await createNode({ ...app, dataDir: join(folder, name) })
    onTestFinished(() => node[CLOSE]())
    return node
  }
  const copy = () => Object.fromEntries(rows)

  const first = await start('first')
  await first.actor(Note, 'a').write('before')
  await expect.poll(copy, PATIENT).toEqual({ a: 'before' })
  await first.admin.backup(join(folder, 'backup'))
  await first.actor(Note, 'a').write('after')
  await first.actor(Note, 'b').write('after')
  await expect.poll(copy, PATIENT).toEqual({ a: 'after', b: 'after' })
  await first[CLOSE]()

  await restoreMesh(join(folder, 'backup'), join(folder, 'restored'))
  await (await start('restored')).admin.resume()
  await expect.poll(copy, PATIENT).toEqual({ a: 'before' })
  expect(tokens).toEqual([...new Set(tokens)].sort((a, b) => a - b))
})
