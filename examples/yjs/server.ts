import { Actor, type Connection } from 'actor-mesh'
import { defineGateway } from 'actor-mesh/http'
import * as decoding from 'lib0/decoding'
import * as encoding from 'lib0/encoding'
import * as awareness from 'y-protocols/awareness'
import * as sync from 'y-protocols/sync'
import * as Y from 'yjs'
import { z } from 'zod'

/** The first number in each message of y-websocket. */
const SYNC = 0
const AWARENESS = 1
/** A whole document has to fit into one message. */
const MAX_BYTES = 8 * 2 ** 20

/** `bytes` is the size of `updates`, which are compacted when it exceeds `compactAt`. */
type Stored = { updates: Uint8Array[]; bytes: number; compactAt: number; revision: number }
/** A connection's `data` has the awareness IDs that leave with it. */
type Editor = { data: number[]; receives: Uint8Array; sends: Uint8Array }

function message(type: number, write: (encoder: encoding.Encoder) => void = () => {}) {
  return encoding.encode((encoder) => {
    encoding.writeVarUint(encoder, type)
    write(encoder)
  })
}

export class Document extends Actor<Stored, Editor> {
  static readonly options = { methods: { _keepAlive: { everyMs: 10_000 } } }
  override state: Stored = { updates: [], bytes: 0, compactAt: 0, revision: 0 }
  #cache: { doc: Y.Doc; revision: number } | undefined
  #awareness!: awareness.Awareness
  /** The editors who have yet to answer `#askForEdits`. */
  #asked = new WeakSet<Connection<Editor>>()

  protected override onActivate() {
    this.#awareness = new awareness.Awareness(new Y.Doc())
    this.#awareness.setLocalState(null)
    this.context.lifetime.addEventListener('abort', () => this.#awareness.destroy())
  }

  protected override onConnect(editor: Connection<Editor>) {
    this.#askForEdits(editor)
    // `meta` also has those who left. An editor who comes back finds itself among them, and announces itself again.
    editor.send(this.#awarenessOf([...this.#awareness.meta.keys()]))
  }

  // Bytes that make no sense throw, which closes the connection and stores nothing.
  protected override onMessage(editor: Connection<Editor>, bytes: Uint8Array) {
    const decoder = decoding.createDecoder(bytes)
    const type = decoding.readVarUint(decoder)
    if (type === AWARENESS) return this.#applyAwareness(editor, decoding.readVarUint8Array(decoder))
    if (type !== SYNC) return
    const step = decoding.readVarUint(decoder)
    const payload = decoding.readVarUint8Array(decoder)
    if (step === sync.messageYjsSyncStep1)
      return editor.send(message(SYNC, (encoder) => sync.writeSyncStep2(encoder, this.#doc(), payload)))
    this.#applyUpdate(editor, payload, step === sync.messageYjsSyncStep2)
  }

  protected override onDisconnect(editor: Connection<Editor>) {
    const ids = editor.data?.filter((id) => this.#awareness.states.has(id)) ?? []
    awareness.removeAwarenessStates(this.#awareness, ids, editor)
    this.connections.broadcast(this.#awarenessOf(ids))
  }

  /** y-websocket drops a socket that has been silent for 30 s. */
  _keepAlive() {
    this.connections.broadcast(this.#awarenessOf([]))
  }

  /** The mesh takes a failed change back in `state`, but not in a field. So the cache counts only while its `revision` fits. */
  #doc() {
    if (this.#cache?.revision !== this.state.revision) {
      const doc = new Y.Doc()
      doc.transact(() => {
        for (const update of this.state.updates) Y.applyUpdate(doc, update)
      })
      this.#cache = { doc, revision: this.state.revision }
    }
    return this.#cache.doc
  }

  #askForEdits(editor: Connection<Editor>) {
    if (!this.#asked.has(editor))
      editor.send(message(SYNC, (encoder) => sync.writeSyncStep1(encoder, this.#doc())))
    this.#asked.add(editor)
  }

  #applyUpdate(editor: Connection<Editor>, update: Uint8Array, isAnswer: boolean) {
    // Yjs would apply an empty item, and could then not load the document again.
    if (Y.decodeUpdate(update).structs.some(({ length }) => length === 0)) throw new Error('An item is empty')
    const doc = this.#doc()
    this.#cache = undefined // A bad update can throw when half of it is in `doc`.
    let change: Uint8Array | undefined
    const listener = doc.on('update', (applied) => {
      change = applied
    })
    Y.applyUpdate(doc, update)
    doc.off('update', listener)

    // Yjs would keep what builds on edits that it lacks, unchecked. Drop that part: the editor has all of it, and is asked.
    const hasGap = doc.store.pendingStructs !== null || doc.store.pendingDs !== null
    doc.store.pendingStructs = doc.store.pendingDs = null
    if (change && !this.#store(doc, change)) return editor.close(4413, 'The document is too large')
    this.#cache = { doc, revision: this.state.revision }

    if (isAnswer) this.#asked.delete(editor)
    else if (hasGap) this.#askForEdits(editor)
    if (change === undefined) return
    const news = message(SYNC, (encoder) => sync.writeUpdate(encoder, change!))
    this.connections.broadcast(news, { except: editor })
  }

  /** Appends `change`, or replaces the list when it has doubled. False if the document would be too large. */
  #store(doc: Y.Doc, change: Uint8Array) {
    const { state } = this
    if (state.bytes + change.length <= state.compactAt) {
      state.updates.push(change)
      state.bytes += change.length
    } else {
      const whole = Y.encodeStateAsUpdate(doc) // without deleted text
      if (whole.length > MAX_BYTES) return false
      state.updates = [whole]
      state.bytes = whole.length
      state.compactAt = Math.min(2 * whole.length + 4096, MAX_BYTES)
    }
    state.revision++
    return true
  }

  #applyAwareness(editor: Connection<Editor>, update: Uint8Array) {
    const changed: number[] = []
    const listener = (ids: Record<'added' | 'updated' | 'removed', number[]>) =>
      changed.push(...ids.added, ...ids.updated, ...ids.removed)
    this.#awareness.on('update', listener)
    try {
      awareness.applyAwarenessUpdate(this.#awareness, update, editor)
    } finally {
      this.#awareness.off('update', listener)
    }
    if (changed.length === 0) return
    // Editors repeat what they hear of others, so an ID belongs to the first connection that names it.
    const owned = new Set([...this.connections].flatMap(({ data }) => data ?? []))
    const ids = changed.filter((id) => !owned.has(id) && this.#awareness.states.has(id))
    if (ids.length > 0) editor.setData([...(editor.data ?? []), ...ids])
    this.connections.broadcast(this.#awarenessOf(changed), { except: editor })
  }

  #awarenessOf(ids: number[]) {
    const update = awareness.encodeAwarenessUpdate(this.#awareness, ids)
    return message(AWARENESS, (encoder) => encoding.writeVarUint8Array(encoder, update))
  }
}

export const gateway = defineGateway({
  // Anybody may edit, under any name. A real app checks a cookie here, or a token from the provider's `params`.
  user: ({ url }) => ({ id: new URL(url).searchParams.get('name') || 'guest', budgetGroup: 'visitors' }),
  limits: { maxMessageBytes: MAX_BYTES },
  actors: (expose) => ({
    Document: expose(Document, {
      allow: () => true,
      methods: {},
      connect: { raw: z.instanceof(Uint8Array) },
    }),
  }),
})
