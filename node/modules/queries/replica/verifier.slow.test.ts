// The verification of rows, with a slow disk. testnet/in-process/indexes.slow.test.ts has what apps see.

import { expect, test, vi } from 'vitest'
import { MemoryTable } from '../../../../checkpoint/store/sorted-table.ts'
import { runtimeMesh } from '../../../../testnet/in-process/test-support/runtime-mesh.ts'
import { Actor } from '../../../api/actor.ts'
import { index } from '../../../api/indexes.ts'

const releaseWith = (helper: (email: string) => string) =>
  class User extends Actor {
    static indexes = { email: index((s: { email: string }) => s.email && { key: helper(s.email) }) }
    override state = { email: '' }
    set(email: string) {
      this.state.email = email
    }
  }

test.each(['no other', 'another'])(
  '[rows-follow-code]: a row of the former owner that is written after the move is verified, beside %s',
  async (other) => {
    const [Old, New] = [releaseWith((email) => email), releaseWith((email) => email.toUpperCase())]
    const mesh = runtimeMesh()
    await mesh.add('a', [])
    await mesh.add('b', [Old])
    const ada = mesh.node('b').runtime.ref(Old, 'ada')
    // The shard stays, but no replica has the name.
    await mesh.await(ada.set(''))
    await mesh.await(mesh.node('b').runtime.delete(Old, 'ada'))
    if (other === 'another') await mesh.await(mesh.node('b').runtime.ref(Old, 'bob').set(''))
    const table = new MemoryTable()
    const { runtime } = await mesh.add('c', [New], { rows: table })
    await mesh.clock.run(5000)

    const [write, written] = [table.write.bind(table), Promise.withResolvers<void>()]
    const slow = vi
      .spyOn(table, 'write')
      .mockImplementation((changes) => written.promise.then(() => write(changes)))
    await mesh.await(ada.set('ada'))
    await mesh.untilTrue(() => slow.mock.calls.length > 0)
    for (const name of other === 'another' ? ['ada', 'bob'] : ['ada'])
      await mesh.await(mesh.move(`User/${name}`, 'c'))
    await mesh.clock.run(2000)
    written.resolve()
    mesh.crash('b')
    await mesh.clock.run(10_000)

    const { rows } = await mesh.await(runtime.index(New, 'email').page())
    expect(rows.map(({ key }) => key)).toEqual(['ADA'])
  },
)

test.each(['changes', 'breaks'])(
  '[write-has-few-bytes]: a new replica gets all large rows of a release that %s them',
  async (how) => {
    const withRows = (rows: () => number) =>
      class Note extends Actor {
        static indexes = {
          words: index(() =>
            Array.from({ length: rows() }, (_, key) => ({ key, value: 'x'.repeat(10_000) })),
          ),
        }
        override state = { isWritten: false }
        write() {
          this.state.isWritten = true
        }
      }
    let rows = 6
    const Note = withRows(() => rows)
    const mesh = runtimeMesh()
    const { runtime } = await mesh.add('a', [Note])
    await mesh.await(Promise.all(Array.from({ length: 15 }, (_, n) => runtime.ref(Note, `${n}`).write())))
    expect(await mesh.await(runtime.index(Note, 'words').count())).toBe(15 * 6)
    rows = how === 'changes' ? 7 : 1000
    const table = new MemoryTable()
    await mesh.add('b', [Note], { rows: table })
    if (mesh.hostOf('Note/0') !== 'b') await mesh.await(mesh.move('Note/0', 'b'))
    await mesh.clock.run(20_000)
    const expected = 15 * (how === 'changes' ? 7 : 6) // [unfit-keeps-rows]
    expect(await table.count('1 r', '1 s')).toBe(expected)
    const { rows: counts } = await mesh.await(
      runtime.index(Note, 'words').counts({ allowPartial: how !== 'changes' }),
    )
    expect(counts.reduce((sum, { count }) => sum + count, 0)).toBe(expected)
  },
)
