import { expect, test } from 'vitest'
import { cli, fakeNode } from './test-support/run-cli.ts'

test('workflows: counts them, says what each waits for, and fails if some may be missing', async () => {
  const node = await fakeNode()
  expect(await cli(['workflows'], { node })).toMatchObject({ code: 0, out: 'no open workflow was found\n' })
  const [type, method, since] = ['Order', '_fulfil', Date.now() - 3_600_000]
  const waitsFor = [{ name: 'ship', kind: 'step', status: 'waiting', since, error: 'Error: no van' }] as const
  node.currentWorkflows = {
    counts: [{ type, method, open: 21, retrying: 1, oldestAt: since }],
    workflows: [{ type, name: 'o1', id: 'order', method, status: 'running', startedAt: since, waitsFor }],
    next: undefined,
    unreadable: ['paris: it is still counting'],
  }
  const { code, out, err } = await cli(['workflows'], { node })
  expect(out).toMatch(/Order\._fulfil +21 +1 +1 h 0 min\n/)
  expect(out).toContain('Order/o1 "order": step "ship" for 1 h 0 min (Error: no van)\n')
  expect([code, err]).toEqual([10, 'mesh: workflows may be missing: paris: it is still counting\n'])
})
