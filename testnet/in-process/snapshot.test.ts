import { expect, test } from 'vitest'
import { Actor, type AnyRef } from '../../node/api/actor.ts'
import { snapshot } from '../../node/api/snapshot.ts'
import { createTestMesh } from './create.ts'

const firstPage = () => ({
  lines: ['one'],
  marks: new Map([['one', { at: 1 }]]),
  readers: new Set([{ name: 'ada' }]),
  since: new Date(5),
  picture: Buffer.from([1]),
})
type Page = ReturnType<typeof firstPage>

class Notebook extends Actor<{ page: Page; undo: Page[]; next?: AnyRef }> {
  override state: { page: Page; undo: Page[]; next?: AnyRef } = { page: firstPage(), undo: [] }
  #kept: unknown
  write(line: string): void {
    this.state.undo.push(snapshot(this.state.page))
    this.state.page.lines.push(line)
    this.#kept = snapshot({ all: [this.state] })
  }
  kept(): unknown {
    return this.#kept
  }
  scribble(): Page {
    const copy = snapshot(this.state.page)
    copy.lines.push('only in the copy')
    copy.marks.get('one')!.at++
    for (const reader of copy.readers) reader.name = 'bob'
    copy.since.setTime(6)
    copy.picture[0] = 2
    return this.state.page
  }
  follow(): Promise<unknown> {
    this.state.next = this.context.actor('Notebook', 'next')
    return snapshot(this.state).next!.scribble!()
  }
  clone(): unknown {
    return structuredClone(this.state)
  }
}

test('a snapshot shares nothing with the state, has the changes so far, and outlives the call', async () => {
  await using mesh = await createTestMesh({ peers: 1, actors: { Notebook } })
  const notebook = mesh.actor(Notebook, 'ada')
  expect(await notebook.scribble()).toEqual(firstPage())
  await notebook.write('two')
  const page = { ...firstPage(), lines: ['one', 'two'] }
  expect(await notebook.kept()).toEqual({ all: [{ page, undo: [firstPage()] }] })
  expect(await notebook.follow()).toEqual(firstPage())
  await expect(notebook.clone()).rejects.toThrow(
    'Notebook.clone: the engine cannot clone a part of this.state, so copy it with snapshot(value)',
  )
})

test('circles and odd keys are copied as they are', () => {
  const value = JSON.parse('{ "__proto__": { "a": 1 } }')
  value.self = value
  const copy = snapshot(value)
  expect([copy === value, copy.self === copy, Object.keys(copy)]).toEqual([
    false,
    true,
    ['__proto__', 'self'],
  ])
})
