// The actors in the order of one index, or its progress while it is not ready.

import { ask } from './ask.js'
import { html } from './html.js'
import { plural, sentence } from './words.js'

export async function findRows({ type, index, prefix, ...page }) {
  const status = await ask('index/status', { type, index })
  if (!status.ready) return { status }
  // `IndexProgress` says if rows may be missing, and the page leads to the actors that need a repair.
  const { rows, columns, next } = await ask('index/page', {
    type,
    index,
    prefix,
    ...page,
    allowPartial: true,
  })
  return { status, actors: rows.map(({ name }) => ({ type, name })), columns, next }
}

export const IndexProgress = ({ ready, progress, why, rows, failed }) =>
  ready
    ? html`<p class="soft">The whole index has ${plural(rows, 'row')}.${failed && ` It fails for ${plural(failed, 'actor')}, whose rows are old or missing.`}</p>`
    : html`<h2>This index is not ready</h2>
      <progress aria-label="Progress of the index" value=${progress}></progress>
      <p class="soft">${sentence(why)} It has ${plural(rows, 'row')} so far.</p>`
