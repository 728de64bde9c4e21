// A release adds a field to the state of a class. Each way from a stored state to a method has to bring its initial value.

import { expect, test } from 'vitest'
import { Actor, type ActorClass } from '../node/api/actor.ts'
import type { ActorOptions } from '../node/api/actor-options.ts'
import { historyOfRef } from '../node/kernel/test-support/refs.ts'
import { restoreOne } from '../node/modules/past/backup/test-support/restore-one.ts'
import { meshOf } from './actor-stage.ts'
import { WideLedger } from './ledger.ts'

const OPTIONS: ActorOptions = { methods: { all: { read: true } } }

class Post extends Actor<Record<string, unknown>> {
  static readonly actorName = 'Ledger'
  static readonly options: ActorOptions = OPTIONS
  override state: Record<string, unknown> = { title: '' }
  set(field: string, value: unknown): void {
    this.state[field] = value
  }
  replace(state: Record<string, unknown>): void {
    this.state = state
  }
  unset(field: string): void {
    delete this.state[field]
  }
  all(): object {
    return this.state
  }
}

class LikedPost extends Post {
  override state: Record<string, unknown> = { title: '', likes: 0 }
}
class IsolatedPost extends LikedPost {
  static override readonly options: ActorOptions = { ...OPTIONS, isolation: { worker: import.meta.url } }
}
class IsolatedOlderPost extends Post {
  static override readonly options: ActorOptions = IsolatedPost.options
}
class MigratedPost extends LikedPost {
  static readonly version = 1
  static migrate({ title }: { title: string }): object {
    return { title }
  }
}
class OwnPost extends Actor {
  static readonly actorName = 'Ledger'
  static readonly options: ActorOptions = OPTIONS
  #fields = { title: '', likes: 0 }
  all(): object {
    return this.#fields
  }
  getState(): object {
    return this.#fields
  }
  loadState(fields: { title: string; likes: number }): void {
    this.#fields = fields
  }
}

/** Record 2 of post `a` is from before the release. */
async function released(type: ActorClass, before: ActorClass = Post) {
  const types: ActorClass[] = [before, WideLedger]
  const at = await meshOf(3, { types: () => types })
  const from = at.ids[0]!
  await at.call(from, 'a', 'set', 'title', 'old')
  types[0] = type
  for (const id of at.ids) at.mesh.kill(id)
  await at.mesh.await(Promise.all(at.ids.map((id) => at.mesh.start(id))))
  return { at, from, runtime: at.runtimes.get(from)! }
}

test.each([LikedPost, IsolatedPost, MigratedPost, OwnPost].map((type) => [type.name, type] as const))(
  'a new field has its initial value after a start and a restore: %s',
  async (_name, type) => {
    const { at, from, runtime } = await released(type)
    const whole = { title: 'old', likes: 0 }
    expect(await at.call(from, 'a', 'all')).toEqual(whole)
    await at.mesh.await(restoreOne(runtime.past.backups, 'Ledger', 'a', { record: 2 }))
    expect(await at.call(from, 'a', 'all')).toEqual(whole)
  },
)

test('[new-name-is-confirmed] the constructor of a worker runs twice for a field that replaces another', async () => {
  class Daily extends Post {
    override state: Record<string, unknown> = { title: '', limits: { daily: 5 } }
  }
  class Monthly extends IsolatedPost {
    override state: Record<string, unknown> = { title: '', limits: { monthly: 100 } }
  }
  const { at, from } = await released(Monthly, Daily)
  expect(await at.call(from, 'a', 'all')).toEqual({ title: 'old', limits: { daily: 5, monthly: 100 } })
})

test('[keep-unknown-fields] a worker keeps them, too, and a restore replaces them', async () => {
  const { at, from, runtime } = await released(IsolatedOlderPost, LikedPost)
  await at.call(from, 'a', 'set', 'likes', 3)
  await at.call(from, 'a', 'replace', { title: 'new' })
  expect(await at.call(from, 'a', 'all')).toEqual({ title: 'new', likes: 3 })
  await at.mesh.await(restoreOne(runtime.past.backups, 'Ledger', 'a', { record: 2 }))
  expect(await at.call(from, 'a', 'all')).toEqual({ title: 'old', likes: 0 })
})

test('a field that a method has deleted or emptied stays so after a start and a restore', async () => {
  const { at, from, runtime } = await released(LikedPost)
  await at.call(from, 'a', 'set', 'title', undefined)
  await at.call(from, 'a', 'unset', 'likes')
  const ref = runtime.ref('Ledger', 'a')
  const { record } = (await at.mesh.await(historyOfRef(ref))).records[0]!
  await at.mesh.await(runtime.restart('Ledger', 'a', { force: true }))
  expect(await at.call(from, 'a', 'all')).toStrictEqual({ title: undefined })
  await at.mesh.await(restoreOne(runtime.past.backups, 'Ledger', 'a', { record }))
  expect(await at.call(from, 'a', 'all')).toStrictEqual({ title: undefined })
})
