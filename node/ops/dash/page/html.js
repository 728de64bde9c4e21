import htm from 'htm'
import { h } from 'preact'
import { actorAddress } from './address.js'

/** Elements from a template. What is put into it is text, never markup. */
export const html = htm.bind(h)

/** `tone` is `good`, `warn`, `bad`, `active` or `soft`. */
export const badge = (tone, text) => html`<span class=${`badge ${tone}`}>${text}</span>`

export const actorLink = ({ type, name }, text = `${type}/${name}`) =>
  html`<a href=${actorAddress({ type, name })} aria-label=${`${type}/${name}`}>${text}</a>`

/** The buttons below a list in pages. `search.after` has where each page after the first began, and `next` the following one. */
export function Pager({ search, setSearch, next }) {
  const turnTo = (after) => () => setSearch({ ...search, after })
  const { after } = search
  return html`<div class="row end">
    ${after.length > 0 && html`<button onClick=${turnTo(after.slice(0, -1))}>Previous page</button>`}
    ${next && html`<button disabled=${next === after.at(-1)} onClick=${turnTo([...after, next])}>Next page</button>`}
  </div>`
}

/** Pairs of a name and a value. */
export const facts = (pairs) =>
  html`<dl>${pairs.map(([name, value]) => html`<div><dt>${name}</dt><dd>${value ?? '–'}</dd></div>`)}</dl>`
