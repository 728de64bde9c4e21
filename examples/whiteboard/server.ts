import { InMemorySyncStorage, type RoomSnapshot, TLSocketRoom } from '@tldraw/sync-core'
import { Actor, type Connection, snapshot } from 'actor-mesh'
import { defineGateway } from 'actor-mesh/http'
import { z } from 'zod'

type Stored = Pick<RoomSnapshot, 'schema'> & { clock: number; records: Record<string, TLRecord> }
type TLRecord = RoomSnapshot['documents'][number]['state']

export class Board extends Actor<Stored> {
  override state: Stored = { clock: 0, records: {} }
  #room!: TLSocketRoom

  protected override onActivate() {
    this.#room = new TLSocketRoom({ storage: new InMemorySyncStorage({ snapshot: this.#stored() }) })
    this.context.lifetime.addEventListener('abort', () => this.#room.close())
    this.state.schema = snapshot(this.#room.getCurrentSnapshot().schema) // tldraw has migrated the records to its version.
    this.#store()
  }

  // There is no `onResume`, because tldraw's sessions die with the object. So the sockets close, and the pages connect again.
  protected override onConnect(connection: Connection) {
    this.#room.handleSocketConnect({ sessionId: connection.id, socket: connection })
  }
  protected override onMessage({ id }: Connection, text: string) {
    // A change that could not be stored was taken back in `state`, but not in the room.
    if (this.#room.getCurrentDocumentClock() !== this.state.clock) this.#room.loadSnapshot(this.#stored())
    this.#room.handleSocketMessage(id, text)
    this.#store() // The room's answers leave only when this is stored.
  }
  protected override onDisconnect({ id }: Connection) {
    this.#room.handleSocketClose(id)
  }

  #stored(): RoomSnapshot {
    const { clock, schema, records } = snapshot(this.state)
    const documents = Object.values(records).map((state) => ({ state, lastChangedClock: clock }))
    return { documentClock: clock, schema, documents }
  }

  #store() {
    const { result, documentClock } = this.#room.storage.transaction((room) =>
      room.getChangesSince(this.state.clock),
    )
    Object.assign(this.state.records, snapshot(result?.diff.puts)) // The room keeps its own records.
    for (const id of result?.diff.deletes ?? []) delete this.state.records[id]
    this.state.clock = documentClock
  }
}

export const gateway = defineGateway({
  // Anybody may draw, and tldraw sends an ID for each tab. A real app checks a cookie here.
  user: ({ url }) => ({ id: new URL(url).searchParams.get('sessionId') || 'guest', budgetGroup: 'visitors' }),
  budget: { callMsPerSecond: 100 }, // Dragging a shape makes 30 changes a second.
  actors: (expose) => ({
    Board: expose(Board, { allow: () => true, methods: {}, connect: { raw: z.string() } }),
  }),
})
