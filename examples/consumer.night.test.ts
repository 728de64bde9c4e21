// The consumer on a test mesh, through crashes, outages and an expired cursor.

import { Actor, type Change, defineMesh } from 'actor-mesh'
import { createTestMesh, everyCrash } from 'actor-mesh/test'
import { expect, onTestFinished, test } from 'vitest'
import { Consumer } from './consumer.ts'

class Note extends Actor {
  override state = { text: '' }
  write(text: string): void {
    this.state.text = text
  }
}

const numbers = (length: number): string[] => Array.from({ length }, (_, n) => String(n))

async function stage() {
  const engine = {
    texts: new Map<string, string>(),
    handled: 0,
    resets: 0,
    /** Runs before each change is stored. */
    before: (): unknown => undefined,
  }

  class Search extends Consumer<Note['state']> {
    protected _changes(after: string | undefined) {
      return this.context.changes(Note, { after })
    }
    protected async _handle({ name, state }: Change<Note['state']>) {
      await engine.before()
      engine.handled++
      if (state) engine.texts.set(name, state.text)
      else engine.texts.delete(name)
    }
    protected _reset() {
      engine.resets++
      engine.texts.clear()
    }
  }

  const app = defineMesh({
    actors: { Note, Search },
    jobs: { search: { cron: '* * * * * *', timeZone: 'UTC', actor: 'Search', method: 'catchUp' } },
  })
  const mesh = await createTestMesh({ ...app, peers: 3, patienceMs: 0, log: () => {} })
  onTestFinished(() => mesh.close())
  const write = (name: string, text: string) => mesh.actor(Note, name).write(text)
  await Promise.all([write('a', 'milk'), write('b', 'bread')])
  await mesh.advance('2 seconds')
  engine.handled = 0
  engine.resets = 0
  const copy = () => Object.fromEntries(engine.texts)
  return { mesh, app, engine, write, copy, search: mesh.actor(Search, 'search') }
}

test('the copy follows changes and deletions, and goes on at its cursor after all peers have crashed', async () => {
  const { mesh, engine, write, copy } = await stage()
  expect(copy()).toEqual({ a: 'milk', b: 'bread' })
  await mesh.crash(...mesh.peers)
  await mesh.deploy()
  await write('c', 'tea')
  await mesh.node.deleteActor(Note, 'a')
  await mesh.advance('10 seconds')
  expect([copy(), engine.resets]).toEqual([{ b: 'bread', c: 'tea' }, 0])
})

test('a crash in the middle of many changes loses none, and repeats only those since the last checkpoint', async () => {
  const { mesh, engine, write, search } = await stage()
  await Promise.all(numbers(250).map((name) => write(name, 'x')))
  await mesh.advance('2 seconds')
  engine.handled = 0
  engine.before = () => engine.handled === 230 && new Promise(() => {})
  await search.beginAnew()
  await mesh.advance('2 seconds')
  expect([engine.texts.size, engine.resets]).toEqual([230, 1])
  engine.before = () => {}
  await mesh.crash(mesh.hostOf(search))
  await mesh.advance('20 seconds')
  expect([engine.texts.size, engine.resets]).toEqual([252, 1])
  expect(engine.handled).toBeLessThan(252 + 100)
})

test('the copy catches up after an outage of the other system', async () => {
  const { mesh, engine, write, copy } = await stage()
  engine.before = () => Promise.reject(new Error('connection refused'))
  await write('a', 'tea')
  await mesh.advance('1 minute')
  expect(copy()).toEqual({ a: 'milk', b: 'bread' })
  engine.before = () => {}
  await mesh.advance('5 seconds')
  expect([copy(), engine.resets]).toEqual([{ a: 'tea', b: 'bread' }, 0])
})

test('the copy is made anew if the mesh has forgotten a deletion that the consumer has missed', async () => {
  const { mesh, app, engine, copy } = await stage()
  await mesh.deploy({ jobs: {} })
  await mesh.node.deleteActor(Note, 'a')
  await mesh.node.admin.actors.erase()
  await mesh.advance('3 days')
  await mesh.node.admin.actors.erase()
  await mesh.deploy(app)
  await mesh.advance('5 seconds')
  expect([copy(), engine.resets]).toEqual([{ b: 'bread' }, 1])
})

test('a consumer that sends to an actor goes on through every crash', async () => {
  class Copy extends Actor {
    override state = { texts: {} as Record<string, string | undefined> }
    put(name: string, text: string | undefined) {
      this.state.texts[name] = text
    }
    texts() {
      return this.state.texts
    }
  }
  class Copier extends Consumer<Note['state']> {
    protected _changes(after: string | undefined) {
      return this.context.changes(Note, { after })
    }
    protected _handle({ name, state }: Change<Note['state']>) {
      return this.context.actor(Copy, 'one').send.put(name, state?.text)
    }
    protected _reset() {}
  }
  const only = (crash: string) => /^(before|after) \d+$/.test(crash)
  await everyCrash({ actors: { Note, Copy, Copier }, only }, async (mesh) => {
    for (const name of ['a', 'b']) await mesh.actor(Note, name).write(name)
    await mesh.actor(Copier, 'one').catchUp()
    await mesh.advance('10 seconds')
    expect(await mesh.actor(Copy, 'one').texts()).toEqual({ a: 'a', b: 'b' })
  })
})
