// A node without a mesh, for tests of what sits on top of one: it answers from what the test set, and records what it
// was asked.

import { setTimeout as sleep } from 'node:timers/promises'
import { actorKey } from '../../../../mesh/ids.ts'
import type { MigrationStatus } from '../../../../mesh/registry/migrations.ts'
import type { ActorClass } from '../../../api/actor.ts'
import type { CreateOptions, DeleteOptions, RestartOptions } from '../../../api/actor-options.ts'
import type { ActorsRescue, MemberStatus, NodeStatus, RegistryRescue } from '../../../api/admin.ts'
import { CLOSE } from '../../../api/close.ts'
import type { DeadLetter } from '../../../api/dead-letters.ts'
import { MeshError } from '../../../api/errors.ts'
import type { ActorHistory } from '../../../api/history.ts'
import type { ActorState, StateOptions } from '../../../api/inspection.ts'
import type { KeyValueStore } from '../../../api/kv.ts'
import type { PeerMetrics } from '../../../api/metrics.ts'
import type { LeaveOutcome, MeshNode, NodeEvents } from '../../../api/node.ts'
import type { RestoreActorsOptions } from '../../../api/restoring.ts'
import type { ActorStatus, GroupStatus } from '../../../api/status.ts'
import type { WorkflowPage } from '../../../api/workflow-types.ts'
import { groupLetters } from '../../../kernel/admin/letter-groups.ts'
import { FileCopies } from '../file-routes.ts'
import { controlRoutes } from '../routes.ts'
import { serveNode } from '../serve.ts'
import { fakeKv } from './fake-kv.ts'

export const FAKE_STATUS: NodeStatus = {
  peerId: '12D3KooWFakePeerOne',
  name: 'shop-1',
  boot: '12D3KooWFakePeerOne/00ff',
  meshId: 'a1b2c3',
  head: { peerId: '12D3KooWFakePeerOne', name: 'shop-1' },
  isHead: true,
  generation: 0,
  term: 3,
  members: 2,
  actorsHere: 1,
  actorsTotal: 2,
  countsComplete: true,
  deadLetters: 0,
  paused: false,
  resources: { gpu: { offered: 2, used: 1 } },
  registryReplicas: 1,
  registrySafe: true,
  admitted: true,
  missingLinks: [],
  relayedLinks: [],
  unsoundCopies: [],
  risks: [],
  warnings: ['two peers: no majority without both'],
  uptimeMs: 61_000,
  memory: { rss: 80 * 1024 * 1024, heapUsed: 20 * 1024 * 1024 },
  messages: { sent: 10, received: 12 },
}

const member = (peerId: string, name: string, self: boolean): MemberStatus => ({
  peerId,
  name,
  liveness: 'alive',
  self,
  head: self,
  addresses: [`/ip4/127.0.0.1/tcp/4001/p2p/${peerId}`],
  labels: { zone: 'a' },
  resources: { gpu: { offered: 2, used: 1 } },
  types: ['Counter'],
  actors: 1,
  host: true,
  keep: !self,
  sinceMs: 1500,
})

export const FAKE_MEMBERS: readonly MemberStatus[] = [
  member('12D3KooWFakePeerOne', 'shop-1', true),
  member('12D3KooWFakePeerTwo', 'shop-2', false),
]

const actor = (name: string, status: ActorStatus['status']): ActorStatus => ({
  type: 'Counter',
  name,
  status,
  peer: status === 'running' ? { peerId: '12D3KooWFakePeerTwo', name: 'shop-2' } : null,
  epoch: 1,
  restarts: 2,
  replicas: [{ peerId: '12D3KooWFakePeerOne', name: 'shop-1' }],
  replicasWanted: 3,
})

export const groupOfOne = ({ name, ...status }: ActorStatus): GroupStatus => ({
  ...status,
  count: 1,
  name,
})
export const FAKE_ACTORS: readonly ActorStatus[] = [actor('visits', 'running'), actor('old', 'stopped')]

const lost = { peerId: '12D3KooWFakePeerTwo', name: 'shop-2' }

const FAKE_RESCUE: RegistryRescue = {
  done: false,
  generation: 0,
  term: 3,
  records: 17,
  holder: { peerId: FAKE_STATUS.peerId, name: FAKE_STATUS.name },
  replicas: [lost],
  missing: [lost],
  reports: [],
}

const FAKE_RECOVER: ActorsRescue = {
  done: false,
  boot: `${lost.peerId}/00ff`,
  peer: lost,
  actors: ['Counter/visits'],
  waitingFor: '2 of 3 replicas of its journal must answer',
  reports: [],
}

const FAKE_HISTORY: ActorHistory = {
  records: [
    {
      record: 8,
      at: 1_700_000_000_000,
      kind: 'call',
      method: 'increment',
      caller: '12D3KooWFakePeerTwo',
      bytes: 90,
      epoch: 2,
      whole: true,
      restorable: true,
      foldedInto: undefined,
    },
    {
      record: 7,
      at: 1_700_000_000_000,
      kind: 'alarm',
      method: 'tick',
      caller: undefined,
      bytes: 0,
      epoch: 2,
      whole: false,
      restorable: false,
      foldedInto: 8,
    },
  ],
  missing: [{ from: 1, to: 6 }],
  unreadable: ['journal 1234 is open at shop-2, which does not answer'],
}

type Listeners = { [E in keyof NodeEvents]?: Set<(detail: NodeEvents[E]) => void> }

export class FakeNode implements MeshNode {
  readonly services = {}
  readonly dashboard = undefined
  readonly peerId = FAKE_STATUS.peerId
  readonly name = FAKE_STATUS.name
  readonly dataDir: string
  readonly closed: Promise<void>
  /** `leave`, `close`, `stop Counter/a`, in order. */
  readonly asked: string[] = []
  currentStatus: NodeStatus = FAKE_STATUS
  currentMembers: readonly MemberStatus[] = FAKE_MEMBERS
  currentActors: readonly ActorStatus[] = FAKE_ACTORS
  currentMetrics: readonly PeerMetrics[] = []
  onCall: (type: string, name: string, method: string, args: readonly unknown[]) => unknown = () => undefined
  onLeave: () => Promise<void> = () => Promise.resolve()
  readonly #listeners: Listeners = {}
  #stopped: () => void = () => {}

  constructor(dataDir: string) {
    this.dataDir = dataDir
    this.closed = new Promise((resolve) => {
      this.#stopped = resolve
    })
  }

  readonly kv: KeyValueStore = fakeKv()

  actor = (): never => notFaked()
  async call(type: string, name: string, method: string, args: readonly unknown[]): Promise<unknown> {
    return this.onCall(type, name, method, args)
  }
  index = (): never => {
    throw new Error('this node has no states')
  }
  changes = this.index
  states = this.index
  transaction = (): never => notFaked()
  hasActor = async (): Promise<boolean> => true
  currentState: ActorState = {
    state: {},
    record: 1,
    at: undefined,
    version: 0,
    args: [],
    fields: [],
    taskQueue: [],
    notes: [],
  }
  currentLetters: readonly DeadLetter[] = []
  currentWorkflows: WorkflowPage = { counts: [], workflows: [], next: undefined }
  async createActor(
    type: string | ActorClass,
    name: string,
    { init = [] }: CreateOptions = {},
  ): Promise<void> {
    this.asked.push(`create ${String(type)}/${name} ${JSON.stringify(init)}`)
  }
  readonly readiness = { whyUnproven: async (): Promise<string | undefined> => undefined }
  currentMigrations: readonly MigrationStatus[] = []
  async deleteActor(type: string, name: string, options: DeleteOptions = {}): Promise<void> {
    this.asked.push([`delete ${type}/${name}`, ...Object.keys(options)].join(' '))
  }

  readonly admin: MeshNode['admin'] = {
    status: (): NodeStatus => this.currentStatus,
    reports: (): never[] => [],
    metrics: async (): Promise<readonly PeerMetrics[]> => this.currentMetrics,
    upgrade: {
      finalize: async () => {
        this.asked.push('finalize')
        return { meshVersion: 2, isRaised: true }
      },
    },
    resume: async (): Promise<void> => void this.asked.push('resume'),
    backup: notFaked,
    members: {
      list: (): readonly MemberStatus[] => this.currentMembers,
      invite: (): Promise<string> => Promise.resolve('mesh2-fake-invite'),
      invites: (): readonly never[] => [],
      withdraw: (): never => notFaked(),
      rotateSecret: (): never => notFaked(),
      setRole: (): never => notFaked(),
      remove: (): never => notFaked(),
      expel: (): never => notFaked(),
    },
    actors: {
      list: async ({ type, prefix = '', after = '0', limit = 100 } = {}) => {
        const all = this.currentActors.filter(
          (actor) => actor.type === (type ?? actor.type) && actor.name.startsWith(prefix),
        )
        const end = Number(after) + limit
        return { actors: all.slice(Number(after), end), next: end < all.length ? String(end) : undefined }
      },
      groups: () => this.currentActors.map(groupOfOne),
      state: async (type: string | ActorClass, name: string, { record }: StateOptions = {}) => {
        this.asked.push(`state ${type}/${name} ${record}`)
        return this.currentState as ActorState<never>
      },
      explain: async (type, name: string) => {
        const sentences = [`${type}/${name} answers calls.`]
        return {
          type: String(type),
          name,
          answers: true,
          sentences,
          advice: ['Start 1 more peer.'],
          status: FAKE_ACTORS[0]!,
        }
      },
      import: async (type: unknown, { name }: { name: string }): Promise<boolean> =>
        this.asked.push(`import ${type}/${name}`) > 0,
      erase: async ({ check }: { check?: boolean | undefined } = {}) => {
        const pending = check ? [] : [{ peerId: 'away', name: 'away' }]
        return { at: 0, done: pending.length === 0, pending, retaining: [], shards: [] }
      },
      migrations: (): readonly MigrationStatus[] => this.currentMigrations,
      /** Waits until the test has ended it. */
      migrate: async (type, { to, signal } = {}) => {
        if (to !== undefined) this.asked.push(`migrate ${type} ${to}`)
        for (; !signal?.aborted; await sleep(10)) {
          const status = this.currentMigrations.find((each) => each.type === type)
          if (status?.phase === 'done' || status?.phase === 'failed') return status
        }
        throw new MeshError('CALL_CANCELLED', 'the wait was cancelled')
      },
      deleteAll: async (type) => {
        this.asked.push(`delete all ${type}`)
      },
      restart: async (type, name: string, options: RestartOptions = {}) => {
        this.asked.push([`restart ${type}/${name}`, ...Object.keys(options)].join(' '))
      },
      restore: async (type, { onProgress: _, ...options }: RestoreActorsOptions) => {
        const none = { count: 0, first: [] }
        this.asked.push(`restore ${type} ${JSON.stringify(options)}`)
        return {
          at: 1000,
          undoAt: 9000,
          changed: { count: 1, first: ['a'] },
          broughtBack: none,
          createdSince: { count: 1, first: ['b'] },
          unchanged: none,
          failed: none,
          sentAgain: none,
          stillUnderWay: none,
          splitFrom: none,
          unchecked: none,
          examples: [{ name: 'a', field: 'count', before: '0', after: '7' }],
        }
      },
      status: () => notFaked(),
      history: async (type, name, options) => {
        this.asked.push(`history ${type}/${name} ${JSON.stringify(options)}`)
        return FAKE_HISTORY
      },
    },
    deadLetters: {
      list: async ({ ids }: { ids?: readonly number[] } = {}): Promise<readonly DeadLetter[]> =>
        this.currentLetters.filter(({ id }) => ids?.includes(id) ?? true),
      groups: async () =>
        groupLetters(
          this.currentLetters.map((letter) => ({ ...letter, target: actorKey(letter.type, letter.name) })),
        ),
      retry: async (ids, { force } = {}) => {
        this.asked.push(`retry ${ids}`)
        const staying = this.currentLetters.filter(({ id, repeats }) => ids.includes(id) && repeats && !force)
        const refused = staying.map(({ id, repeats }) => ({ id, why: `its retry would repeat ${repeats}` }))
        return { retried: ids.filter((id) => !staying.some((letter) => letter.id === id)), refused }
      },
      drop: async (ids: readonly number[]): Promise<void> => void this.asked.push(`drop ${ids}`),
    },
    workflows: {
      list: async (): Promise<WorkflowPage> => this.currentWorkflows,
      terminate: async (type: unknown, name: string, id: string): Promise<void> =>
        void this.asked.push(`terminate ${type}/${name} ${id}`),
    },
    jobs: {
      list: async () => [],
      run: async (name: string): Promise<void> => void this.asked.push(`run ${name}`),
    },
    pools: {
      list: async () => [],
      check: (): never => notFaked(),
      submit: (): never => notFaked(),
      progress: (): never => notFaked(),
      page: (): never => notFaked(),
      release: (): never => notFaked(),
      failures: (): never => notFaked(),
      retry: (): never => notFaked(),
      skip: (): never => notFaked(),
      cancel: (): never => notFaked(),
      remove: (): never => notFaked(),
    },
    rescue: {
      registry: async ({ acceptLoss }: { readonly acceptLoss: boolean }) => {
        this.asked.push(`rescue ${acceptLoss}`)
        return { ...FAKE_RESCUE, done: acceptLoss }
      },
      actors: async (target: string, { acceptLoss }: { readonly acceptLoss: boolean }) => {
        this.asked.push(`recover ${target} ${acceptLoss}`)
        return { ...FAKE_RECOVER, done: acceptLoss }
      },
    },
    archive: {
      verify: async () => {
        this.asked.push('verify the archive')
        return { address: '/archive', timelines: [], problems: [] }
      },
      takeOver: async () => {
        this.asked.push('take the archive over')
      },
      setRetention: async (days: number) => {
        this.asked.push(`keep the archive for ${days} days`)
      },
    },
  }

  async leave(): Promise<LeaveOutcome> {
    this.asked.push('leave')
    await this.onLeave()
    this.#stopped()
    return { handedOver: true }
  }
  async [CLOSE](): Promise<void> {
    this.asked.push('close')
    this.#stopped()
  }
  on<E extends keyof NodeEvents>(event: E, listener: (detail: NodeEvents[E]) => void): () => void {
    const listeners = this.#of(event)
    listeners.add(listener)
    return () => listeners.delete(listener)
  }
  emit<E extends keyof NodeEvents>(event: E, detail: NodeEvents[E]): void {
    for (const listener of this.#of(event)) listener(detail)
  }
  #of<E extends keyof NodeEvents>(event: E): Set<(detail: NodeEvents[E]) => void> {
    const all: { [K in E]?: Set<(detail: NodeEvents[K]) => void> } = this.#listeners
    all[event] ??= new Set()
    return all[event]
  }
}

function notFaked(): never {
  throw new Error('cli/members/members.night.test.ts tries this with real nodes')
}

/** Serves the control socket of a node that has no holder to do that. */
export const startControlServer = (node: FakeNode, actors?: string) =>
  serveNode(
    node.dataDir,
    controlRoutes(
      node,
      actors,
      notFaked,
      (type) => (node as MeshNode).changes(type, { follow: false }),
      notFaked,
      new FileCopies(node.dataDir, notFaked),
    ),
  )
