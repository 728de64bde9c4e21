import { expect, test } from 'vitest'
import { withTypedValues } from './typed-values.ts'

const call = (args: string): unknown => withTypedValues('POST /v1/call', { method: 'm', args })
const search = (prefix: string): unknown => withTypedValues('POST /v1/index/page', { prefix })

test('[json-arrives-as-written]: what was typed into a form is read or refused as on the command line', () => {
  expect(call('5, "blue"')).toEqual({ method: 'm', args: [5, 'blue'] })
  expect(search('ada, 7, "7,8", {"$date":"2030-01-31"}')).toEqual({
    prefix: ['ada', 7, '7,8', { $date: '2030-01-31' }],
  })
  expect(() => call('blue')).toThrow('The arguments are not JSON')
  expect(() => call('1, {"id":1234567890123456789}')).toThrow('at [1].id')
  expect(() => search('ada, 1234567890123456789')).toThrow('more digits')
})
