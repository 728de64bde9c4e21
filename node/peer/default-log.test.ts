import { expect, onTestFinished, test, vi } from 'vitest'
import { defaultLog } from './default-log.ts'

test('only warnings and errors are printed, with their actor and all causes', () => {
  const printed = vi.spyOn(console, 'error').mockImplementation(() => {})
  onTestFinished(() => printed.mockRestore())
  const err = new Error('cannot save', { cause: new Error('disk full') })
  err.stack = 'Error: cannot save\n    at Cart.add (file:///app/cart.js:9:11)'
  defaultLog.info({ err }, 'not shown')
  defaultLog.warn('a plain text')
  defaultLog.error({ actor: 'Cart/ada', err }, 'a send failed')
  defaultLog.fatal({ err: null }, 'no error')
  expect(printed.mock.calls.flat()).toEqual([
    'actor-mesh: a plain text',
    'actor-mesh: Cart/ada: a send failed: cannot save: disk full (at Cart.add (file:///app/cart.js:9:11))',
    'actor-mesh: no error',
  ])
})
