// A folder with an app in it, and programs that run there.

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { onTestFinished, vi } from 'vitest'
import { createClient } from '../../web/client/index.ts'

export const PATIENT = { timeout: 30_000 }

/** Its gateway has `Counter`, whose `read` gives the label and the count. */
export const APP = {
  'label.ts': "export const label: string = 'first'",
  'mesh.ts': `import { Actor, defineMesh } from 'actor-mesh'
import { defineGateway } from 'actor-mesh/http'
import { label } from './label'
export class Counter extends Actor {
  static options = { methods: { read: { read: true } } }
  state = { count: 0 }
  add() { return ++this.state.count }
  read() { return label + ' ' + this.state.count }
}
export const app = defineMesh({
  actors: { Counter },
  gateway: defineGateway({
    user: () => ({ id: 'guest' }),
    actors: (expose) => ({ Counter: expose(Counter, { allow: () => true, methods: { add: [], read: [] } }) }),
  }),
})`,
}

export function project(files: Readonly<Record<string, string>>) {
  const folder = realpathSync(mkdtempSync(join(tmpdir(), 'project-')))
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }))
  const save = (name: string, text: string): void => {
    mkdirSync(dirname(join(folder, name)), { recursive: true })
    writeFileSync(join(folder, name), text)
  }
  for (const [name, text] of Object.entries({ 'package.json': '{ "type": "module" }', ...files }))
    save(name, text)

  function run(args: readonly string[], env: Readonly<Record<string, string>> = {}) {
    const child = spawn(process.execPath, args, { cwd: folder, env: { ...process.env, ...env } })
    const ended = once(child, 'close').then(([code]) => code as number | null)
    onTestFinished(async () => {
      child.kill('SIGKILL')
      await ended
    })
    let unread = ''
    for (const stream of [child.stdout, child.stderr])
      stream.on('data', (text) => {
        unread += text
      })
    /** Resolves with the next output that matches. */
    const prints = (pattern: RegExp): Promise<string> =>
      vi.waitFor(() => {
        const found = pattern.exec(unread)
        if (found === null) throw new Error(`no ${pattern} in: ${unread}`)
        unread = unread.slice(found.index + found[0].length)
        return found[0]
      }, PATIENT)
    return { child, ended, prints, origin: () => prints(/http:\/\/127\.0\.0\.1:\d+/) }
  }
  return { folder, save, run }
}

/** An open page of {@link APP}. */
export function openPage(origin: string) {
  const client = createClient({ url: `${origin}/mesh`, transport: 'websocket' })
  onTestFinished(() => client.close())
  const counter = client.actor('Counter', 'a') as unknown as {
    add(): Promise<number>
    watch: { read(): { subscribe(listener: (state: { value?: string }) => void): void } }
  }
  let shown: string | undefined
  counter.watch.read().subscribe(({ value }) => {
    shown = value
  })
  return { add: () => counter.add(), shown: () => shown }
}
