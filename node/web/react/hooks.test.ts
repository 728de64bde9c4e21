// The hooks in React itself, against a real gateway.

import { Window } from 'happy-dom'
import { createElement, StrictMode } from 'react'
import { flushSync } from 'react-dom'
import { hydrateRoot } from 'react-dom/client'
import { renderToString } from 'react-dom/server'
import { expect, test, vi } from 'vitest'
import { clientOf, serve } from '../client/test-support/served.ts'
import { useWatch } from './index.ts'

interface Props {
  readonly client: ReturnType<typeof clientOf>
  readonly name: string
  readonly count: number
}

function Room({ client, name, count }: Props) {
  const room = client.actor('Room', name)
  const { value, error } = useWatch(room.watch.last(count))
  return error ? `${error.status}` : `${name}: ${value ?? 'nothing yet'}`
}

const app = (props: Props) => createElement(StrictMode, null, createElement(Room, props))

test('a server renders without a value, also with the address of a page', () => {
  expect(renderToString(app({ client: clientOf({ url: '/mesh' }), name: 'a', count: 1 }))).toBe(
    'a: nothing yet',
  )
})

test('inline and under StrictMode, a watch begins once and follows the props', async () => {
  const { url, asked } = await serve()
  const props = { client: clientOf({ url }), name: 'a', count: 1 }
  for (const text of ['one', 'two']) await props.client.actor('Room', 'a').say(text)
  const window = new Window()
  vi.stubGlobal('window', window)
  const element = window.document.createElement('div')
  const shows = (text: string) => expect.poll(() => element.textContent, { timeout: 30_000 }).toBe(text)
  element.innerHTML = renderToString(app(props))
  const onRecoverableError = vi.fn()
  const root = hydrateRoot(element as never, app(props), { onRecoverableError })
  const room = props.client.actor('Room', 'a')
  const said = await room.last(2)
  await shows(`a: ${said[1]}`)
  root.render(app(props))
  expect(asked().filter((kind) => kind === 'watch')).toHaveLength(1)
  root.render(app({ ...props, count: 2 }))
  await shows(`a: ${said}`)

  flushSync(() => root.render(app({ ...props, name: 'private' })))
  expect(element.textContent).toBe('private: nothing yet') // never the value of the room before
  await shows('403')
  root.render(app({ ...props, name: 'b' }))
  await shows('b: ')
  expect(room.watch.last(2).state.hasValue).toBe(false)

  root.unmount()
  expect(props.client.actor('Room', 'b').watch.last(1).state.hasValue).toBe(false)
  expect(onRecoverableError).not.toHaveBeenCalled()
})
