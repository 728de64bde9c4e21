// Actors and a mesh for the tests of large payloads, in the kernel and in the modules.

import type { KernelMesh } from '../../../testnet/in-process/test-support/kernel-mesh.ts'
import type { ActorClass } from '../../api/actor.ts'
import { Actor } from '../../api/actor.ts'
import type { ActorOptions } from '../../api/actor-options.ts'
import type { CodedError } from '../../api/errors.ts'
import type { RuntimeLimits } from '../../limits/runtime-limits.ts'
import type { Kernel } from '../kernel.ts'

export const LARGE = 100_000
export const TEXT = 'x'.repeat(LARGE)
export let door = Promise.withResolvers<void>()

export const times = <T>(count: number, make: (n: number) => T): T[] =>
  Array.from({ length: count }, (_, n) => make(n))
export const outcomesOf = (calls: readonly Promise<unknown>[]): Promise<string[]> =>
  Promise.all(
    calls.map((call) =>
      call.then(
        () => 'ok',
        ({ code }: CodedError) => code,
      ),
    ),
  )
export const firstOf = (ok: number, all: number, code = 'OVERLOADED') =>
  times(all, (n) => (n < ok ? 'ok' : code))

export type DocState = { text: string; count: number; tags: string[] }

export class Doc extends Actor<DocState> {
  static readonly options: ActorOptions = {
    methods: {
      read: { read: true },
      count: { read: true },
      fillAll: { transaction: true },
      addAtomically: { transaction: true },
    },
  }
  override state: DocState = { text: '', count: 0, tags: [] }
  fill(length: number): void {
    this.state.text = 'x'.repeat(length)
  }
  add(by: number): string {
    this.state.count += by
    return TEXT
  }
  async addAtomically(by: number): Promise<string> {
    await this.context.actor(Doc, '1').fill(this.state.count)
    return this.add(by)
  }
  read(_variant = 0): string {
    return this.state.text
  }
  count(): number {
    return this.state.count
  }
  async hang(_ballast: string): Promise<void> {
    await door.promise
  }
  fanOut(lengths: number[]): Promise<string[]> {
    return outcomesOf(lengths.map((length, n) => this.context.actor(Doc, `${n}`).hang('x'.repeat(length))))
  }
  async fillAll(count: number): Promise<void> {
    for (let n = 0; n < count; n++) await this.context.actor(Doc, `${n}`).fill(LARGE)
  }
}

/** Three peers, of which `a` hosts twelve documents. Only that host has the `limits`. */
export async function docs<Made extends Kernel, Type extends Doc>(
  mesh: KernelMesh<Made>,
  type: ActorClass<Type>,
  limits: Partial<RuntimeLimits>,
) {
  door = Promise.withResolvers()
  const host = await mesh.add('a', [type], { limits })
  const { runtime } = await mesh.add('b', [])
  await mesh.add('c', [])
  const doc = (name: string | number) => runtime.ref(type, `${name}`)
  await mesh.await(Promise.all(times(12, (n) => runtime.call(runtime.nameOf(type), `${n}`, 'fill', [1]))))
  const outcomes = (calls: readonly Promise<unknown>[]) => mesh.await(outcomesOf(calls))
  return { mesh, host, runtime, doc, outcomes }
}
