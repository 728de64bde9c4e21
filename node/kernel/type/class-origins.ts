// Remembers from which file an actor class was loaded, and under which type name it was registered.

import { fileURLToPath } from 'node:url'
import type { ActorClass, ActorClasses } from '../../api/actor.ts'

const modules = new WeakMap<ActorClass, string>()

export const rememberModule = (type: ActorClass, url: string): void => void modules.set(type, url)

export const moduleOf = (type: ActorClass): string | undefined => modules.get(type)

const names = new WeakMap<ActorClass, string>()

/** Frameworks evaluate a file several times, and again after each edit. Each copy of a class stands for the type of its key. */
export function rememberNames(types: Readonly<Record<string, ActorClass>>): void {
  for (const [name, type] of Object.entries(types)) if (typeof type === 'function') names.set(type, name)
}

export const rememberedName = (type: ActorClass): string | undefined => names.get(type)

/** The file from which these classes were loaded, if there is one. */
export function fileOf(types: ActorClasses): string | undefined {
  const url = Object.values(types)
    .map(moduleOf)
    .find((module) => module?.startsWith('file:'))
  return url && fileURLToPath(url)
}
