import { Actor, PublicError } from 'actor-mesh'

export interface Note {
  id: number
  text: string
  likes: number
}

/** Each page shows all notes, so there has to be a limit. */
const MAX_NOTES = 500

/** There is no code that saves: the mesh stores each change of `this.state` before the caller gets its answer. */
export class Board extends Actor {
  static readonly options = { methods: { view: { read: true } } }
  override state = { notes: [] as Note[], lastId: 0 }

  add(text: string) {
    if (this.state.notes.length >= MAX_NOTES) throw new PublicError('BOARD_FULL', 'The board is full.')
    const id = ++this.state.lastId
    this.state.notes.push({ id, text, likes: 0 })
    return id
  }

  like(id: number) {
    const note = this.state.notes.find((each) => each.id === id)
    if (!note) throw new PublicError('NO_NOTE', 'This note is no longer on the board.')
    note.likes++
  }

  /** Pages watch this method. Change the title and save: they show it, and the notes stay. */
  view() {
    return { title: 'What shall we build?', notes: this.state.notes }
  }
}
