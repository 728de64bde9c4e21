// An app that ends the process of its host from code that is no method.

import { z } from 'zod'
import { Actor, defineMesh } from '../../node/index.ts'
import { defineGateway } from '../../node/web/http/index.ts'
import { WAYS, type Way } from './deadly-actors.ts'

/** Ends the process if the text is that place and a way, as in `job exit`. */
function reach(place: string, text: string | null | undefined): true {
  if (text?.startsWith(`${place} `)) WAYS[text.slice(place.length + 1) as Way]()
  return true
}

class Note extends Actor {
  override state = { text: '' }
  write(text: string): string {
    this.state.text = text
    return text
  }
  tick(): void {
    reach('job', this.state.text)
  }
}

export const app = defineMesh({
  actors: { Note },
  jobs: { clock: { cron: '* * * * * *', timeZone: 'UTC', actor: 'Note', method: 'tick' } },
  gateway: defineGateway({
    user: (request) => reach('user', request.headers.get('authorization')) && { id: 'ada' },
    actors: (expose) => ({
      Note: expose(Note, {
        allow: () => true,
        methods: { write: [z.string().refine((text) => reach('schema', text))] },
      }),
    }),
  }),
})
