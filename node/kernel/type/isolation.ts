// Checks the option `isolation` of a type.

import { integer, object, optional, type ShapeFields, tryRead, where } from '../../../checkpoint/shapes.ts'
import type { ActorClass } from '../../api/actor.ts'
import type { ActorOptions } from '../../api/actor-options.ts'
import { MeshError } from '../../api/errors.ts'
import { checkNames, millisecondsOf } from '../../api/option-names.ts'
import { moduleOf } from './class-origins.ts'

export interface Isolation {
  /** URL of the module that exports the class; undefined if it is unknown. */
  readonly module: string | undefined
  /** How long the worker may compute without answering before it is ended. Undefined: no limit. */
  readonly unresponsiveMs: number | undefined
  readonly memoryMb: number | undefined
}

/** A lower limit would end healthy workers: on a busy machine, a worker may get no processor for this long. */
const MIN_UNRESPONSIVE_MS = 250
/** With less memory, the runtime itself would not fit. */
const MIN_MEMORY_MB = 16

const fields: ShapeFields<Exclude<ActorOptions['isolation'], string | undefined>> = {
  worker: optional(where((value) => URL.canParse(String(value)), 'a URL')),
  unresponsiveMs: optional(
    where((given) => {
      const ms = millisecondsOf(given, 'unresponsiveMs')
      return typeof ms === 'number' && ms >= MIN_UNRESPONSIVE_MS && ms <= 2 ** 31 - 1
    }, 'milliseconds'),
  ),
  memoryMb: optional(integer(MIN_MEMORY_MB)),
}
const options = object(fields)

/** Undefined if the class runs in the peer's own process. Throws BAD_INPUT. */
export function isolationOf(name: string, type: ActorClass, input: ActorOptions): Isolation | undefined {
  if (input.isolation === undefined) return undefined
  const given = tryRead(options, input.isolation === 'worker' ? {} : input.isolation)
  if (given === undefined)
    throw new MeshError(
      'BAD_INPUT',
      `${name}.options.isolation is invalid: write 'worker', or { worker: new URL('./its-module.js', import.meta.url), unresponsiveMs: at least ${MIN_UNRESPONSIVE_MS}, memoryMb: at least ${MIN_MEMORY_MB} }, each of them optional`,
    )
  if (typeof input.isolation === 'object') checkNames(input.isolation, fields, `${name}.options.isolation`)
  const { worker, unresponsiveMs, memoryMb } = given
  const [named, known] = [worker && String(worker), moduleOf(type)]
  // An inherited `worker` URL comes second, because the base class's module need not export the subclass.
  const module =
    Object.hasOwn(type, 'options') && type.options?.isolation ? (named ?? known) : (known ?? named)
  return { module, unresponsiveMs: millisecondsOf(unresponsiveMs, 'unresponsiveMs'), memoryMb }
}

/** Throws BAD_INPUT for a class that no worker could load. */
export function checkModule(name: string, isolation: Isolation | undefined): void {
  if (isolation !== undefined && isolation.module === undefined)
    throw new MeshError(
      'BAD_INPUT',
      `${name} runs in a worker, which must load the class from a module, but the mesh has only the class. Export it from a module that starts no node, and there write isolation: { worker: import.meta.url }`,
    )
}
