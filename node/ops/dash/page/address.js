// The part of the address behind `#`. It has all that a view shows, so that the way back, a reload and a link lead to the same.
//
//   #/actors/Cart/ada                               one actor
//   #/actors/Cart                                   short for #/actors?type=Cart
//   #/actors?type=Cart&prefix=a&after=Cart%2Fada    a search, with one `after` for each page that was turned

import { useEffect, useState } from 'preact/hooks'
import { endRequestsOfView } from './ask.js'

const PARTS = /^#\/([^/?]*)\/?([^/?]*)(?:\/(.+)|\/?\?(.*))?/

/** People type addresses, too. Unlike `decodeURIComponent`, this takes a stray `%` for itself. */
const decoded = (text) => new URLSearchParams(`=${text.replace(/[+&]/g, encodeURIComponent)}`).get('')

function readAddress() {
  const [, view = '', type, name, query] = PARTS.exec(location.hash) ?? []
  const fields = new URLSearchParams(query)
  const search = { ...(type && { type: decoded(type) }), ...Object.fromEntries(fields) }
  return { view, name: name && decoded(name), search: { ...search, after: fields.getAll('after') } }
}

export const actorAddress = ({ type, name }) =>
  `#/actors/${[type, name].map((part) => encodeURIComponent(part.toWellFormed())).join('/')}`

export function viewAddress(view, search = {}) {
  const fields = Object.entries(search).flatMap(([field, values]) =>
    [values ?? []].flat().map((value) => [field, value]),
  )
  return fields.length === 0 ? `#/${view}` : `#/${view}?${new URLSearchParams(fields)}`
}

/** `{ view, name, search, setSearch, visit }`. `visit` counts the links that were followed, forward or back. */
export function useAddress() {
  const [address, setAddress] = useState(() => ({ ...readAddress(), visit: 0 }))
  useEffect(() => {
    const moved = () => {
      endRequestsOfView()
      setAddress(({ visit }) => ({ ...readAddress(), visit: visit + 1 }))
    }
    addEventListener('hashchange', moved)
    return () => removeEventListener('hashchange', moved)
  }, [])
  const setSearch = (search) => {
    history.replaceState(null, '', viewAddress(address.view, search))
    setAddress({ ...address, ...readAddress() })
  }
  return { ...address, setSearch }
}
