// Whether a machine may be ended now. Gossip is seconds late, which is good enough for a warning, but not for a program
// that acts on the answer at once. So this file queries the peers, and risks.ts judges them.
//
// - [readiness-is-fresh] An answer rests only on what was heard after the request: a quorum has confirmed the
//   registry, and each peer that hosts or keeps has answered. So a loss counts before the mesh has noticed it.
// - [count-complete-replicas] A copy counts only if its replica says that it has all that was acknowledged before the
//   request.
// - [last-index-replica-stays] The only ready replica of an index must stay while another one is being built. An index
//   that is ready nowhere, or whose build fails, delays nothing.
// - [broken-release-is-not-ready] A host is not ready until its classes have been tried on stored states, nor if they
//   fail for many. So a roll-out stops at its first host. That host still serves: the other types and states work.
//   Only one process of a machine has the port, so it answers for the releases of all.
// - [only-copy-stays] No peer is ready while another one has the only copy of the registry. A visitor is never ready and
//   does not serve, or a roll-out would replace servers by peers that keep nothing.
// - [risk-stops-no-serving] A peer that has begun to serve does not stop for a mere risk. Before that, it waits for
//   what the mesh repairs by itself.
// - [serving-needs-head] A peer serves only while a head with a majority answers it, and most actors have the replicas
//   that they need.

import { anything, count, flag, list, object, optional, text, tuple } from '../../../checkpoint/shapes.ts'
import { SharedRun } from '../../../checkpoint/store/shared-run.ts'
import { type BootId, isAttached, type LogKey, machineOf, type PeerId } from '../../../mesh/ids.ts'
import { hasFullDisk, isLive, isLost } from '../../../mesh/membership/facts.ts'
import { knownNames } from '../../../mesh/peer-names.ts'
import { majorityLength } from '../../../mesh/quorum.ts'
import { isOnDisks } from '../../../mesh/registry/cold-segments.ts'
import type { PeerEntry } from '../../../mesh/registry/types.ts'
import { commandLine } from '../../api/command-line.ts'
import type { MeshDriver } from '../../driver/driver.ts'
import { requestType } from '../../driver/mesh-handle.ts'
import { SUPERSEDED } from '../../driver/quota.ts'
import type { UnreadyType } from '../../modules/queries/migration/trials.ts'
import type { ReplicaStatus } from '../../modules/queries/replica/index-service.ts'
import type { Clock } from '../../ports/ports.ts'
import { pollUntil, sleep } from '../../ports/timing.ts'
import { peersOn } from './processes.ts'
import { obstaclesOf, outageOf, type StopObstacle } from './risks.ts'
import { visitorAdvice, visitorsOf } from './visitors.ts'

export const NOT_ADMITTED = 'the mesh has not admitted this peer yet. Its log says what it waits for'

/** For all steps of a check together, so that it ends within the five seconds of a usual probe. */
const CHECK_MS = 4000
/** The rest of those five seconds. */
const TRIAL_MS = 900
/** Under load, the last replica always lacks the newest blocks. It has this long to get them. */
const LAG_MS = 200

interface BootReplicas {
  readonly boot: BootId
  readonly lengths: readonly (readonly [LogKey, number])[]
  readonly damaged: readonly LogKey[]
  /** The index replicas that are ready, or being built. */
  readonly indexes: readonly (readonly [title: string, isReady: boolean])[]
  /** Why its release is not ready. Only for the processes of its own machine, because asking begins the trials. */
  readonly untried?: string | undefined
}

export const COPIES = requestType(
  'copies',
  anything,
  object<BootReplicas>({
    boot: text(),
    lengths: list(tuple(text(), count)),
    damaged: list(text()),
    indexes: list(tuple(text(), flag)),
    untried: optional(text()),
  }),
)

/** The replicas of each boot that has answered. */
type ReplicaSurvey = ReadonlyMap<
  BootId | undefined,
  {
    readonly lengths: ReadonlyMap<LogKey, number>
    readonly damaged: ReadonlySet<LogKey>
    readonly indexes: ReadonlyMap<string, boolean>
    readonly untried: string | undefined
  }
>

const passing = (text: string): StopObstacle => ({ text, isPassing: true })

export class Readiness {
  readonly #driver: MeshDriver
  readonly #clock: Clock
  readonly #isEnding: () => boolean
  readonly #verdicts: () => readonly UnreadyType[]
  readonly #checks = new SharedRun(() => this.#check()) // [readiness-is-fresh]
  #hasServed = false

  constructor(
    driver: MeshDriver,
    clock: Clock,
    isEnding: () => boolean,
    indexes: () => readonly ReplicaStatus[] = () => [],
    verdicts: () => readonly UnreadyType[] = () => [],
  ) {
    this.#driver = driver
    this.#clock = clock
    this.#isEnding = isEnding
    this.#verdicts = verdicts
    driver.answer(COPIES, (_, from) => ({
      boot: driver.boot,
      ...(this.#isSibling(from) && { untried: this.#whyUntried }),
      // There can be thousands of cold segments, and the registry knows their replicas.
      lengths: driver.soundCopies().filter(([log]) => {
        const journal = driver.registry?.journals.get(log)
        return journal === undefined || !isOnDisks(journal)
      }),
      damaged: driver.damagedCopies().map(({ log }) => log),
      indexes: indexes().flatMap(({ title, ready, isBuilding }) =>
        ready || isBuilding ? [[title, ready] as const] : [],
      ),
    }))
  }

  /** Why this peer does not take part in its mesh. Here and below: a sentence, or undefined if all is well. */
  get whyAbsent(): string | undefined {
    if (this.#driver.failure) return this.#driver.failure.message
    if (this.#isEnding()) return 'the peer is leaving its mesh'
    return this.#driver.admitted ? undefined : NOT_ADMITTED
  }

  /** Why this machine, or a release on it [broken-release-is-not-ready], must not replace another one yet. Asking begins the trials. */
  async whyUnproven(): Promise<string | undefined> {
    const why = this.whyAbsent ?? this.#whyUntried
    if (why !== undefined) return why
    const siblings = this.#working().filter(({ peer }) => this.#isSibling(peer))
    const survey = await this.#survey(this.#clock.now() + CHECK_MS, siblings)
    for (const { boot, name } of siblings) {
      if (!survey.has(boot)) return `${name} does not answer`
      const { untried } = survey.get(boot)!
      if (untried !== undefined) return `${name}: ${untried}`
    }
    return this.#whyDependent
  }

  get #whyUntried(): string | undefined {
    const verdicts = this.#verdicts()
    const failed = verdicts.find(({ why }) => why !== '')
    return failed?.why ?? (verdicts[0] && `it is still trying its class ${verdicts[0].type} on stored states`)
  }

  get #machine(): PeerId {
    return machineOf(this.#driver.self)
  }

  #isSibling(peer: PeerId): boolean {
    return peer !== this.#driver.self && machineOf(peer) === this.#machine
  }

  get #whyVisitor(): string | undefined {
    const isVisitor = visitorsOf(this.#driver).some(({ peer }) => peer === this.#machine)
    return isVisitor && this.whyAbsent === undefined ? visitorAdvice('this peer') : undefined
  }

  /** [only-copy-stays] */
  get #whyDependent(): string | undefined {
    if (this.#driver.quota.isSuperseded) return SUPERSEDED
    const [only, second] = this.#driver.pointer?.replicas ?? []
    if (this.#whyVisitor || !only || second || only.peer === this.#machine) return this.#whyVisitor
    const name = knownNames(this.#driver)(only.peer)
    return `only ${name} keeps the registry, so it must stay. Run three servers, or move everything to a second one with "${commandLine('mesh members remove', [name])}"`
  }

  /** Why the mesh could not bear the loss of some other peer now. */
  async whyNotReady(): Promise<string | undefined> {
    // The next probe may come only in ten seconds, and a trial takes about one. It comes first [readiness-is-fresh].
    const hasVerdict = (): boolean => this.#verdicts().every(({ why }) => why !== '')
    if (!hasVerdict()) await pollUntil(this.#clock, hasVerdict, TRIAL_MS, this.#isEnding)
    const [obstacle] = await this.#checks.request()
    if (obstacle?.isPassing) return obstacle.text
    return this.#whyDependent ?? obstacle?.text ?? this.whyUnproven()
  }

  /** Why this peer should get no requests. A rolling deployment that knows only this answer waits for the copies, too. */
  async whyNotServing(): Promise<string | undefined> {
    if (this.#whyVisitor !== undefined) return this.#whyVisitor // [only-copy-stays]
    if (this.#driver.quota.isSuperseded) return SUPERSEDED
    const why = this.#hasServed // [risk-stops-no-serving]
      ? (this.whyAbsent ?? (await this.#whyNoHead()))
      : (await this.#checks.request()).find(({ isPassing }) => isPassing)?.text
    return why ?? outageOf(this.#driver) // [serving-needs-head]
  }

  async #whyNoHead(): Promise<string | undefined> {
    const driver = this.#driver
    const why = 'no head answers. If this persists, "mesh status" says what to do'
    if (driver.isCutOff) return why // [cut-off-peer-lets-go]
    const answers = await Promise.allSettled([
      driver.catchUp(CHECK_MS),
      pollUntil(this.#clock, () => driver.hearsHead, CHECK_MS, this.#isEnding),
    ])
    const isAnswered = driver.hearsHead && answers[0].status === 'fulfilled'
    return isAnswered ? undefined : why
  }

  async #check(): Promise<readonly StopObstacle[]> {
    const found = this.whyAbsent === undefined ? await this.#obstacles() : []
    if (this.whyAbsent !== undefined) return [passing(this.whyAbsent)]
    this.#hasServed ||= !found.some(({ isPassing }) => isPassing)
    return found
  }

  async #obstacles(): Promise<readonly StopObstacle[]> {
    const deadline = this.#clock.now() + CHECK_MS
    const noHead = await this.#whyNoHead() // [readiness-is-fresh]
    if (noHead !== undefined) return [passing(noHead)]
    const first = await this.#survey(deadline)
    const found = this.#judge(first, first)
    if (!found.some(({ isPassing }) => isPassing) || this.#clock.now() + LAG_MS >= deadline) return found
    await sleep(this.#clock, LAG_MS)
    return this.#judge(first, await this.#survey(deadline))
  }

  /** The peers that host or keep, and that the registry has not given up. */
  #working(): readonly PeerEntry[] {
    const { peers, boots } = this.#driver.registry!
    return [...peers.values()].filter(
      ({ boot, canHost, canKeep }) => (canHost || canKeep) && boots.get(boot)?.status === 'live',
    )
  }

  async #survey(deadline: number, peers = this.#working()): Promise<ReplicaSurvey> {
    const leftMs = Math.max(0, deadline - this.#clock.now())
    // Waiting for a lost machine, or for a process that its holder does not hear, would use up the time.
    const isUnheard = (peer: PeerId, boot: BootId): boolean => {
      const machine = this.#driver.members().find((member) => member.peer === machineOf(peer))
      if (machine === undefined) return false
      if (!isAttached(peer)) return machine.boot === boot && isLost(machine.liveness)
      const process = peersOn(this.#driver, machine).find((each) => each.peer === peer)
      return isLost(machine.liveness) || process === undefined || process.isSilent
    }
    const answers = peers.map(async ({ peer, boot }) => {
      if (isUnheard(peer, boot)) return []
      const answer = await this.#driver.ask(peer, COPIES, undefined, leftMs).catch(() => undefined)
      if (answer?.boot !== boot) return []
      const { lengths, damaged, indexes, untried } = answer
      const replicas = { lengths: new Map(lengths), damaged: new Set(damaged), indexes: new Map(indexes) }
      return [[boot, { ...replicas, untried }] as const]
    })
    return new Map((await Promise.all(answers)).flat())
  }

  /** [last-index-replica-stays] */
  #lastIndexReplicas(survey: ReplicaSurvey): readonly StopObstacle[] {
    const all = this.#working().flatMap(({ peer, boot, name }) =>
      Array.from(survey.get(boot)?.indexes ?? [], ([title, isReady]) => ({
        machine: machineOf(peer),
        name,
        title,
        isReady,
      })),
    )
    return [...Map.groupBy(all, ({ title }) => title)].flatMap(([title, replicas]) => {
      const only = replicas.find(({ isReady }) => isReady)
      const second = replicas.find(({ isReady, machine }) => isReady && machine !== only?.machine)
      const building = replicas.find(({ isReady }) => !isReady)
      if (!only || second || !building || only.machine === this.#machine) return []
      return passing(`only ${only.name} has ${title}, and ${building.name} is still building it`)
    })
  }

  /** `first` shows what was acknowledged, and `last` which replicas have it. */
  #judge(first: ReplicaSurvey, last: ReplicaSurvey): readonly StopObstacle[] {
    const { peers, journals } = this.#driver.registry!
    const members = new Map(this.#driver.members().map((member) => [member.peer, member]))
    const ofPeers = this.#working().flatMap(({ peer, boot, name, leaving }) => {
      const member = members.get(machineOf(peer))
      const hasAnswered = first.has(boot) && last.has(boot) // [readiness-is-fresh]
      // The recovery may need an operator. If it is automatic, the check of the journals below reports it as transient.
      if (!member || isLost(member.liveness) || (!isAttached(peer) && member.boot !== boot))
        return { text: `${name} is lost, and not recovered yet`, isPassing: hasAnswered }
      if (!isLive(member.liveness) || !hasAnswered) return passing(`${name} does not answer`)
      if (leaving) return passing(`${name} is still handing over`)
      // It could not take over the copies of another peer. The others are ready, so that a larger disk can replace it.
      const isFull = peer === this.#machine && hasFullDisk(member) && member.description.canKeep
      return isFull ? { text: `the disk of ${name} is full`, isPassing: false } : []
    })
    const lengthAt = (survey: ReplicaSurvey, peer: PeerId, log: LogKey): number =>
      survey.get(peers.get(peer)?.boot)?.lengths.get(log) ?? -1
    const ofCopies = obstaclesOf(this.#driver, {
      lacks(peer, { key, replicas }) {
        const journal = journals.get(key)
        if (journal && isOnDisks(journal)) return !last.has(peers.get(peer)?.boot)
        const acknowledged =
          journal && journal.status.kind !== 'open'
            ? journal.status.length
            : Math.max(0, majorityLength(replicas.map((replica) => lengthAt(first, replica.peer, key))))
        return lengthAt(last, peer, key) < acknowledged // [count-complete-replicas]
      },
      // Damage counts per log, and not per peer. Otherwise one log that cannot be repaired would make all logs of its peer look
      // as if they were under repair, for ever [risk-stops-no-serving].
      isDamaged(peer, logs) {
        const damaged = last.get(peers.get(peer)?.boot)?.damaged
        return damaged && logs.some((log) => damaged.has(log))
      },
    })
    // It would get the shards of the next peer that stops, whose calls would wait for the inventory.
    const isTakingInventory = !this.#hasServed && this.#driver.background.backlog.inventory > 0
    return [
      ...ofPeers,
      ...ofCopies,
      ...this.#lastIndexReplicas(last),
      ...(isTakingInventory ? [passing('the peer is still taking the inventory of its replicas')] : []),
    ]
  }
}
