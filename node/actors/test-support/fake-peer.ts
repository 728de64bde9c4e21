// One peer of the fake mesh. It is the MeshHandle of a runtime under test.

import type { LogStore } from '../../../checkpoint/store/port.ts'
import type { Abilities } from '../../../mesh/abilities.ts'
import type { BootId, LogKey, PeerId } from '../../../mesh/ids.ts'
import type { JournalClass } from '../../../mesh/log-types.ts'
import type { Member } from '../../../mesh/membership/types.ts'
import { classKey } from '../../../mesh/registry/class.ts'
import type { Command, CommandResult, RegistryState } from '../../../mesh/registry/types.ts'
import { Fenced, type MeshHandle, type OpenJournal, type Way } from '../../driver/mesh-handle.ts'
import { Questions } from '../../driver/questions.ts'
import type { ServiceFrame } from '../../ports.ts'
import type { FakeLog } from './fake-log.ts'
import type { FakeMesh } from './fake-mesh.ts'

export class FakePeer implements MeshHandle {
  readonly self: PeerId
  readonly types: readonly string[]
  /** The abilities of its runtime, which is made later. */
  abilities: Abilities = {}
  boot: BootId
  store: LogStore | undefined
  registry: RegistryState | undefined
  /** The index in the fake registry log up to which `registry` has applied it. */
  applied = -1
  alive = true
  readonly journals = new Map<string, FakeLog>()
  readonly answer: MeshHandle['answer']
  readonly ask: MeshHandle['ask']
  readonly #mesh: FakeMesh
  readonly #opening = new Map<string, Promise<OpenJournal>>()
  readonly #services = new Map<string, (from: PeerId, boot: BootId, body: unknown) => void>()
  readonly #onRegistry: ((state: RegistryState) => void)[] = []
  readonly #onWay: ((peer: PeerId, way: Way) => void)[] = []
  readonly #onFenced: ((old: BootId, boot: BootId) => void)[] = []
  readonly #onRolled: ((from: LogKey, to: LogKey) => void)[] = []

  constructor(mesh: FakeMesh, self: PeerId, boot: BootId, types: readonly string[], store: LogStore) {
    this.#mesh = mesh
    this.self = self
    this.boot = boot
    this.types = types
    this.store = store
    const questions = new Questions(this, mesh.clock)
    this.answer = questions.answer.bind(questions)
    this.ask = questions.ask.bind(questions)
  }

  get pointer(): undefined {
    return undefined
  }
  get admitted(): boolean {
    return this.registry?.boots.get(this.boot)?.status === 'live'
  }
  members(): readonly Member[] {
    return this.#mesh.membersSeenBy(this)
  }
  head(): PeerId | undefined {
    return undefined
  }
  whyNoHome(): string {
    return ''
  }
  homeWith(): undefined {}
  olderHome(): undefined {}

  async command(command: Command, timeoutMs = 30_000): Promise<CommandResult> {
    const { boot } = this
    const result = await this.#mesh.commit(this, boot, command, timeoutMs)
    if (this.boot !== boot) throw new Fenced(boot)
    return result
  }
  async catchUp(timeoutMs = 30_000): Promise<void> {
    await this.command({ kind: 'noop' }, timeoutMs)
  }

  async journal(wanted: JournalClass): Promise<OpenJournal> {
    const key = classKey(wanted)
    const open = this.journals.get(key)
    if (open !== undefined) return open
    const opening =
      this.#opening.get(key) ?? this.#mesh.openJournal(this, wanted).finally(() => this.#opening.delete(key))
    this.#opening.set(key, opening)
    return opening
  }

  keepJournals(): void {}
  sendService(to: PeerId, frame: ServiceFrame): boolean {
    return this.#mesh.send(this, to, frame)
  }
  queued(): number {
    return 0
  }
  onService(service: string, listener: (from: PeerId, boot: BootId, body: unknown) => void): void {
    this.#services.set(service, listener)
  }
  onRegistry(listener: (state: RegistryState) => void): void {
    this.#onRegistry.push(listener)
  }
  onWay(listener: (peer: PeerId, way: Way) => void): void {
    this.#onWay.push(listener)
  }
  onFenced(listener: (old: BootId, boot: BootId) => void): void {
    this.#onFenced.push(listener)
  }
  onSuggestedMove(): void {}
  onSealed(): void {}
  onRolled(listener: (from: LogKey, to: LogKey) => void): void {
    this.#onRolled.push(listener)
  }

  receive(from: PeerId, boot: BootId, frame: ServiceFrame): void {
    if (this.alive) this.#services.get(frame.service)?.(from, boot, frame.body)
  }
  apply(position: number, state: RegistryState): void {
    if (!this.alive || position <= this.applied) return
    this.applied = position
    this.registry = state
    for (const listener of this.#onRegistry) listener(state)
    if (state.boots.get(this.boot)?.status === 'dead') this.#mesh.boundToEnd(this)
  }
  wayChanged(peer: PeerId, way: Way): void {
    if (this.alive) for (const listener of this.#onWay) listener(peer, way)
  }
  rolledJournal(from: LogKey, to: LogKey): void {
    for (const listener of this.#onRolled) listener(from, to)
  }

  /** Drops the journals and continues as a new boot. */
  fence(boot: BootId): void {
    const old = this.boot
    const logs = [...this.journals.values()]
    this.boot = boot
    this.journals.clear()
    this.#opening.clear()
    for (const listener of this.#onFenced) listener(old, boot)
    for (const log of logs) log.fail()
  }
}
