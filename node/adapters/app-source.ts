// The module of an app with the files that it imports, and what happens when one of them is saved.

import { existsSync, realpathSync, statSync } from 'node:fs'
import { createRequire } from 'node:module'
import { basename } from 'node:path'
import { pathToFileURL } from 'node:url'
import { MeshError } from '../api/errors.ts'
import { type App, importApp, whyNotImported } from '../kernel/type/actors-module.ts'
import type { AppPeer } from './app-peer.ts'

/** Polling also works with editors that replace a file, and in containers with a mounted folder. */
const POLL_MS = 100
/** Longer than the old node may take to leave. */
const SLOW_MS = 10_000

export interface Reporter {
  info(text: string): void
  error(text: string): void
}

export const notLoaded = (error: unknown): string =>
  `the edit is not loaded, and the last good code serves on: ${whyNotImported(error)}`

/** Of all sources, because Node.js keeps each URL for ever. */
let loads = 0

export class AppSource {
  readonly #file: string
  /** Each file, as it was before the last load read it. */
  #stamps = new Map<string, string>()

  /** `file`: an absolute path. */
  constructor(file: string) {
    this.#file = file
  }

  /** Reads all files anew. Rejects with their errors, or with BAD_INPUT. */
  async load(): Promise<App> {
    const { cache } = createRequire(this.#file)
    for (const file of this.#stamps.keys()) delete cache[file]
    const stamps = new Map([[this.#file, stampOf(this.#file)]])
    this.#stamps = stamps
    if (!existsSync(this.#file)) throw new MeshError('BAD_INPUT', `there is no file ${this.#file}`)
    const url = `${pathToFileURL(realpathSync(this.#file))}?v=${++loads}` // Node.js remembers a link's first target.
    const app = await importApp(url, 'index', (file) => {
      if (!stamps.has(file)) stamps.set(file, stampOf(file))
    })
    // Some editors empty a file before they write it.
    if (Object.keys(app.actors).length === 0)
      throw new MeshError(
        'BAD_INPUT',
        `${this.#file} exports no actors; write: export const app = defineMesh({ actors: { Counter } })`,
      )
    return app
  }

  /** Gives each edit to the peer, until that closes. The returned function looks at once, and never rejects. */
  follow(peer: AppPeer, reporter: Reporter): () => Promise<void> {
    // An edit may never finish loading, so a newer one does not wait for it. Only the newest counts.
    let edits = 0
    let loading: PromiseWithResolvers<void> | undefined
    const reload = async (name: string): Promise<void> => {
      const [edit, began] = [++edits, performance.now()]
      const isNewest = (): boolean => edit === edits
      const slow = `${name} is still loading. If its top level or its services hang, mend them and save again`
      const timer = setTimeout(() => isNewest() && reporter.error(slow), SLOW_MS).unref()
      loading ??= Promise.withResolvers()
      try {
        const app = await this.load()
        if (isNewest()) await peer.replace(app)
        if (isNewest()) reporter.info(`loaded ${name} in ${Math.round(performance.now() - began)} ms`)
      } catch (error) {
        if (isNewest()) reporter.error(`${name}: ${notLoaded(error)}`)
      }
      clearTimeout(timer)
      if (!isNewest()) return
      loading?.resolve()
      loading = undefined
    }
    const look = (): void => {
      const [edited] = [...this.#stamps].find(([file, stamp]) => stampOf(file) !== stamp) ?? []
      if (edited !== undefined) void reload(basename(edited))
    }
    const timer = setInterval(look, POLL_MS).unref()
    void peer.node.closed.then(() => clearInterval(timer))
    return async () => {
      look()
      await loading?.promise
    }
  }
}

function stampOf(file: string): string {
  try {
    const { mtimeMs, size } = statSync(file)
    return `${mtimeMs} ${size} ${realpathSync.native(file)}`
  } catch {
    return 'missing'
  }
}
