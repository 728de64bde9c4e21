import htm from 'htm'
import { h } from 'preact'

/** Elements from a template. What is put into it is text, never markup. */
export const html = htm.bind(h)

/** `tone` is `good`, `warn`, `bad`, `active` or `soft`. */
export const badge = (tone, text) => html`<span class=${`badge ${tone}`}>${text}</span>`

export const actorLink = ({ type, name }, text = `${type}/${name}`) =>
  html`<a href=${`#/actors/${encodeURIComponent(type)}/${encodeURIComponent(name)}`} aria-label=${`${type}/${name}`}>${text}</a>`

/** Pairs of a name and a value. */
export const facts = (pairs) =>
  html`<dl>${pairs.map(([name, value]) => html`<div><dt>${name}</dt><dd>${value ?? '–'}</dd></div>`)}</dl>`
