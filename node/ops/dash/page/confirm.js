// The confirmation dialog.

import { useEffect, useRef, useState } from 'preact/hooks'
import { html } from './html.js'

export function Confirm({ question, close, done }) {
  const dialog = useRef(null)
  const [error, setError] = useState(undefined)
  useEffect(() => {
    setError(undefined)
    if (question) dialog.current.showModal()
    else dialog.current.close()
  }, [question])
  const act = async ({ currentTarget: button }) => {
    button.disabled = true // A double click must not make two calls.
    try {
      await question.act()
      close()
      done()
    } catch (failure) {
      setError(failure.message)
    }
    button.disabled = false
  }
  return html`<dialog ref=${dialog} onClose=${close}>
    <p>${question?.text}</p>
    ${error && html`<p class="bad" role="alert">${error}</p>`}
    <div class="row end"><button onClick=${close}>No</button><button class="primary" onClick=${act}>Yes</button></div>
  </dialog>`
}
