// What a person sees of a restored mesh that is paused, and who may resume it.

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { CLOSE } from '../../../api/close.ts'
import { Actor, createNode, type NodeOptions, restoreMesh, type Workflow } from '../../../index.ts'

const PATIENT = { timeout: 30_000 }

test('a restored mesh says that it is paused, until a host resumes it', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'paused-'))
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }))
  const mails: string[] = []
  class Order extends Actor {
    /** So it is in memory at the resume. */
    static readonly options = { idleMs: 0 }
    place(): void {
      this.schedule.after(0, this.mail, 'alarm')
      this.workflows.start('order', this._fulfil)
    }
    mail(text: string): void {
      mails.push(text)
    }
    async _fulfil(flow: Workflow): Promise<void> {
      await flow.step('mail', () => this.mail('step'))
    }
  }
  const start = async (name: string, options: Partial<NodeOptions> = {}) => {
    const node = await createNode({
      actors: { Order },
      name,
      dataDir: join(folder, name),
      keep: true,
      ...options,
    })
    onTestFinished(() => node[CLOSE]())
    return node
  }
  const first = await start('first')
  expect(first.admin.status().paused).toBe(false)
  await first.admin.backup(join(folder, 'backup'))
  await first[CLOSE]()

  await restoreMesh(join(folder, 'backup'), join(folder, 'restored'))
  const node = await start('restored')
  const [logged, audits] = [[] as string[], [] as string[]]
  node.on('warning', ({ code }) => logged.push(code))
  node.on('audit', ({ action, text }) => action === 'resume' && audits.push(text))
  await node.actor(Order, 'a').place()
  expect((await node.admin.actors.explain(Order, 'a')).sentences.join()).toContain('The mesh is paused')
  await expect.poll(() => logged, PATIENT).toContain('PAUSED')

  const caller = await start('caller', { invite: await node.admin.members.invite({ role: 'call' }) })
  await expect(caller.admin.resume()).rejects.toMatchObject({ code: 'ROLE_TOO_LOW' })
  expect(caller.admin.status().paused).toBe(true)
  expect(node.admin.status().warnings.join()).toContain('"mesh resume"')
  expect(mails).toEqual([])

  await node.admin.resume()
  await node.admin.resume()
  expect(node.admin.status().paused).toBe(false)
  expect(audits).toEqual(['restored resumed the mesh'])
  await expect.poll(() => mails.toSorted(), PATIENT).toEqual(['alarm', 'step'])
})
