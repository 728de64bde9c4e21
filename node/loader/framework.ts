// What the framework of this process adds to the meaning of an app's imports.

import { getEnvironmentData, setEnvironmentData } from 'node:worker_threads'
import type { Alias } from './project.ts'

/** Resolves with the exports of a module that only the framework can make, such as `$app/env` or `./mail.html?raw`. */
type ImportByFramework = (specifier: string, importer: string) => Promise<object>

const ALIASES = 'actor-mesh: aliases'

export let importByFramework: ImportByFramework | undefined

/** Threads inherit the aliases, and workers get them at their start. Neither can reach the framework. */
export function useFramework(aliases: readonly Alias[], load?: ImportByFramework): void {
  setEnvironmentData(ALIASES, aliases)
  importByFramework = load
}

export const frameworkAliases = (): readonly Alias[] =>
  (getEnvironmentData(ALIASES) as Alias[] | undefined) ?? []
