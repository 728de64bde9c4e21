// The hooks in React itself, against a real gateway.

import { Window } from 'happy-dom'
import { createElement, StrictMode } from 'react'
import { flushSync } from 'react-dom'
import { hydrateRoot } from 'react-dom/client'
import { renderToString } from 'react-dom/server'
import { expect, test, vi } from 'vitest'
import { clientOf, serve, until } from '../client/test-support/served.ts'
import { usePresence, useWatch } from './index.ts'

interface Props {
  readonly client: ReturnType<typeof clientOf>
  readonly name: string
  readonly doing: string
}

function Room({ client, name, doing }: Props) {
  const room = client.actor('Room', name)
  const { value, error } = useWatch(room.watch.here())
  const refusal = usePresence(room, doing)
  return error && refusal ? `${error.status} ${refusal.status}` : `${name}: ${value ?? 'nothing yet'}`
}

const app = (props: Props) => createElement(StrictMode, null, createElement(Room, props))

test('a server renders without a value, also with the address of a page', () => {
  expect(renderToString(app({ client: clientOf({ url: '/mesh' }), name: 'a', doing: '' }))).toBe(
    'a: nothing yet',
  )
})

test('inline and under StrictMode, a watch and a presence begin once and follow the props', async () => {
  const { url, asked } = await serve()
  const props = { client: clientOf({ url }), name: 'a', doing: 'reads' }
  const window = new Window()
  vi.stubGlobal('window', window)
  const element = window.document.createElement('div')
  const shows = (text: string) => expect.poll(() => element.textContent, { timeout: 30_000 }).toBe(text)
  element.innerHTML = renderToString(app(props))
  const onRecoverableError = vi.fn()
  const root = hydrateRoot(element as never, app(props), { onRecoverableError })
  await shows('a: ada reads')
  root.render(app({ ...props, doing: 'types' }))
  await shows('a: ada types')
  expect(asked().sort()).toEqual(['presence', 'watch'])

  flushSync(() => root.render(app({ ...props, name: 'private' })))
  expect(element.textContent).toBe('private: nothing yet') // never the value of the room before
  await shows('403 403')
  root.render(app({ ...props, name: 'b' }))
  await shows('b: ada reads')
  expect(props.client.actor('Room', 'a').watch.here().state.hasValue).toBe(false)

  root.unmount()
  await until(props.client.actor('Room', 'b').watch.here(), (here) => here.length === 0)
  expect(onRecoverableError).not.toHaveBeenCalled()
})
