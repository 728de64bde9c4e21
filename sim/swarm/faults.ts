// The effect of each kind of fault on a world. A function returns false if the fault is not possible at present. Faults
// are counted. Those that last end by themselves, or when the world is healed.

import { isAttached, machineOf, type PeerId } from '../../mesh/ids.ts'
import { MOST_LOST } from '../../mesh/registry/poison-checks.ts'
import type { DeleteOptions } from '../../node/api/actor-options.ts'
import type { SimPeer } from '../../testnet/in-process/mesh.ts'
import { around, behindBridge, cutPairs, type Pairs, ring } from '../cuts.ts'
import { slowLoop } from '../slow-loop.ts'
import { type FaultKind, PROCESS_FAULT_KINDS } from './profile.ts'
import type { RerunWork } from './rerun-work.ts'
import { COPIES, type World } from './world.ts'

type Inject = (world: World) => boolean | Promise<boolean>

/** Some faults last for a moment, others longer than every time-out. */
const moment = (world: World): number => world.between(20, 800)
const while_ = (world: World): number => world.between(500, 6000)
const long = (world: World): number => world.between(10_000, 120_000)
const anyTime = (world: World): number => {
  const draw = world.random()
  return draw < 0.4 ? moment(world) : draw < 0.85 ? while_(world) : long(world)
}

const oneOf = (world: World): PeerId | undefined => world.pick(world.live)?.id

const expendable = (world: World): PeerId | undefined =>
  world.pick(world.members.filter((id) => world.mayLose(id)))

function twoOf(world: World): readonly [PeerId, PeerId] | undefined {
  const a = oneOf(world)
  const b = world.pick(world.live.filter(({ id }) => id !== a))?.id
  return a && b ? [a, b] : undefined
}

const onOne =
  (act: (world: World, id: PeerId) => void): Inject =>
  (world) => {
    const id = oneOf(world)
    if (id) act(world, id)
    return id !== undefined
  }

const onProcess =
  (act: (world: World, id: PeerId) => void): Inject =>
  (world) => {
    const id = world.pick(world.running.filter(({ id }) => isAttached(id)))?.id
    if (id) act(world, id)
    return id !== undefined
  }

const onTwo =
  (act: (world: World, a: PeerId, b: PeerId) => void): Inject =>
  (world) => {
    const two = twoOf(world)
    if (two) act(world, ...two)
    return two !== undefined
  }

const onShare =
  (what: 'lost' | 'again' | 'late', most: number): Inject =>
  (world) => {
    const { contact } = world.mesh.network
    world.share[what] = world.between(0.01, most)
    contact.disturb(what)
    world.lasting(anyTime(world), () => {
      world.share[what] = 0
      contact.calm(what)
    })
    return true
  }

const processEnds = (world: World) => ({ loseUnsynced: false, keepInFlight: world.random() < 0.5 })
const powerFails = (world: World) => ({ loseUnsynced: true, keepInFlight: world.random() < 0.3 })
/** The oldest unsynced writes survive, and for some logs all of them. The result is a state that the disk never had. */
const powerTears = (world: World) => {
  const keepInFlight = world.random() < 0.5
  const keepUnsynced = Math.floor(world.random() * 6)
  const keepWhole = (log: string) => Number.parseInt(log.slice(0, 2), 16) % 6 < keepUnsynced
  return { loseUnsynced: true, keepInFlight, keepUnsynced, keepWhole }
}

/** Prefers the last blocks of a log, which few other replicas have yet. */
const someBlock = (world: World, length: number): number =>
  length - 1 - Math.floor(world.random() ** 3 * length)

const FAULTS: Readonly<Record<FaultKind, Inject>> = {
  loss: onShare('lost', 0.3),
  duplicate: onShare('again', 0.4),
  reorder: onShare('late', 0.4),
  delay: (world) => {
    const { network } = world.mesh
    network.maxDelayMs = world.pick([100, 300, 800])!
    network.contact.disturb('delay')
    world.lasting(anyTime(world), () => {
      network.maxDelayMs = world.profile.delayMs
      network.contact.calm('delay')
    })
    return true
  },
  partition: (world) => {
    const side = world.ids.filter(() => world.random() < 0.5)
    const rest = world.ids.filter((id) => !side.includes(id))
    const pairs = side.flatMap((a) => rest.map((b) => [a, b] as const))
    const { network } = world.mesh
    for (const [a, b] of pairs) {
      network.cut(a, b)
      network.cut(b, a)
    }
    world.lasting(anyTime(world), () => pairs.forEach(([a, b]) => void network.mend(a, b)))
    return pairs.length > 0
  },
  'one-way': onTwo((world, a, b) => {
    world.mesh.network.cut(a, b)
    world.lasting(anyTime(world), () => world.mesh.network.mend(a, b))
  }),
  'half-open': onTwo((world, a, b) => {
    world.mesh.network.cut(a, b, 'unnoticed')
    world.lasting(long(world), () => world.mesh.network.mend(a, b))
  }),
  cut: onTwo((world, a, b) => cutFor(world, [[a, b]])),
  isolate: onOne((world, id) => cutFor(world, around(id, world.ids))),
  bridge: onTwo((world, id, bridge) => cutFor(world, behindBridge(id, bridge, world.ids))),
  ring: (world) => {
    cutFor(world, ring(world.ids))
    return world.ids.length > 3
  },
  grey: onOne((world, id) => {
    const { grey, contact } = world.mesh.network
    grey.set(id, world.between(0.1, 0.7))
    world.say(`${id} loses ${grey.get(id)!.toFixed(2)} of what is sent to it`)
    contact.stops(id, 'grey')
    world.lasting(silence(world), () => {
      grey.delete(id)
      contact.runs(id, 'grey')
    })
  }),
  flap: onOne(flap),
  reset: onTwo((world, a, b) => world.mesh.network.reset(a, b)),
  kill: onOne((world, id) => world.crash(id, processEnds(world))),
  'kill-at-disk': onOne((world, id) =>
    world.trap('disk', id, Math.ceil(world.random() * 12), () => processEnds(world)),
  ),
  'kill-at-message': onOne((world, id) =>
    world.trap('message', id, Math.ceil(world.random() * 40), () => processEnds(world)),
  ),
  'kill-all': (world) => {
    for (const { id } of world.live) world.crash(id, processEnds(world), false)
    return true
  },
  power: onOne((world, id) => world.crash(id, powerFails(world))),
  'power-all': (world) => {
    for (const { id } of world.live) world.crash(id, powerFails(world))
    return true
  },
  torn: onOne((world, id) => world.crash(id, powerTears(world))),
  'failed-sync': onOne((world, id) => {
    const { disk } = world.mesh.peers.get(id)!
    disk.fail('sync')
    world.lasting(while_(world), () => disk.fail('none'))
  }),
  pause: onOne((world, id) => pause(world, id, world.between(50, 4000))),
  'long-pause': onOne((world, id) => pause(world, id, long(world))),
  busy: (world) => {
    const id = world.pick(world.running.filter(({ frozen }) => !frozen))?.id
    if (id) pause(world, id, world.between(0.1, 0.95) * world.mesh.settings.busyTimeoutMs)
    return id !== undefined
  },
  'slow-disk': onOne((world, id) => {
    const { diskSlowness, network } = world.mesh
    diskSlowness.set(id, world.between(10, 300))
    network.contact.stops(id, 'slow disk')
    world.lasting(while_(world), () => {
      diskSlowness.delete(id)
      network.contact.runs(id, 'slow disk')
    })
  }),
  'slow-loop': onOne((world, id) => {
    const end = slowLoop(world.mesh, id, world.random)
    world.lasting(while_(world), end)
  }),
  'clock-jump': onOne((world, id) => {
    const ms = world.between(-1, 1) * (world.random() < 0.5 ? 5000 : 1e10)
    for (const each of [id, ...world.mesh.pipes.processesOf(id)]) world.mesh.peers.get(each)!.clock.jump(ms)
  }),
  'kill-process': onProcess((world, id) => world.crash(id, processEnds(world))),
  'kill-process-at-message': onProcess((world, id) =>
    world.trap('message', id, Math.ceil(world.random() * 40), () => processEnds(world)),
  ),
  'pause-process': onProcess((world, id) => pause(world, id, anyTime(world))),
  'stop-process': onProcess((world, id) => void world.processes!.stop(id)),
  'kill-holder': onOne((world, id) => world.crash(id, processEnds(world), true)),
  reload: onOne((world, id) => void world.reload(id)),
  join: (world) => joinAs(world, 'highest'),
  'join-lower': (world) => joinAs(world, 'lowest'),
  stop: onOne((world, id) => world.stop(id)),
  'stop-all': async (world) => {
    for (const { id } of world.live) {
      world.stop(id)
      await world.mesh.clock.run(world.random() < 0.5 ? 0 : moment(world))
    }
    return true
  },
  absence: async (world) => {
    const id = world.pick(world.members)!
    await world.without(id, () => world.mesh.clock.run(world.between(3000, 8000)))
    return true
  },
  remove,
  wipe: (world) => {
    const id = expendable(world)
    if (id) world.replace(id)
    return id !== undefined
  },
  'bit-flip': (world) => {
    const id = world.pick(world.ids)!
    const disk = world.mesh.disks.get(id)
    const log = world.pick(world.damageable(id))
    if (!disk || !log) return false
    const blockNumber = someBlock(world, disk.writtenLogs.get(log)!.length)
    disk.rot(log, blockNumber)
    world.say(`${id} has a rotten block ${blockNumber} in ${log.slice(0, 6)}`)
    // The loss of a writer makes the replicas read its blocks, and so find the damage.
    if (world.random() < 0.5) void FAULTS.kill(world)
    return true
  },
  'short-file': (world) => {
    const id = world.pick(world.ids)!
    const disk = world.mesh.disks.get(id)
    if (!disk || world.mesh.isStarting(id) || world.damageable(id).length === 0) return false
    world.crash(id, processEnds(world))
    // The blocks that this disk loses are then often on one other disk only, and that one is away.
    for (const { id: other } of world.live) if (world.random() < 0.5) world.crash(other, processEnds(world))
    world.invariants.remember(disk)
    world.machines.cuts(id)
    for (const log of world.damageable(id)) {
      const length = someBlock(world, disk.writtenLogs.get(log)!.length)
      disk.shorten(log, length)
      world.say(`${id} has only ${length} blocks left of ${log.slice(0, 6)}`)
    }
    return true
  },
  'old-disk': putOldDiskBack,
  'stop-actor': onOne((world, id) => {
    const { mesh, work } = world
    const actor = world.pick(work.actors)!
    const runtime = work.runtimes.get(id)!
    world.history.lives.freed(actor.key)
    void work
      .delete(mesh, mesh.peers.get(id)!, actor, { keepName: true })
      .then(() => runtime.create(actor.type, actor.name).catch(() => {}))
  }),
  'kill-actor': (world) => {
    const actor = world.pick(world.movable)!
    const at = oneOf(world)
    const runtime = at && world.work.runtimes.get(at)
    if (!runtime) return false
    runtime.restart(actor.type, actor.name, { force: world.random() < 0.7, timeoutMs: 5000 }).catch(() => {})
    return true
  },
  'end-actor': onOne((world, id) => deleteOne(world, id, { force: true, keepName: true })),
  'delete-actor': onOne((world, id) => deleteOne(world, id, { force: world.random() < 0.3 })),
  'kill-in-method': (world) => killInMethod(world, world.pick([1, 1, 1, 2, TO_QUARANTINE])!, BOOKING_MS),
  'lose-thread': (world) => {
    const threads = world.running.flatMap(({ id }) => world.work.threads.get(id) ?? [])
    return world.pick(threads.filter(({ size }) => size > 0))?.lose() === true
  },
  'move-actor': (world) => {
    const actor = world.pick(world.movable)!
    const from = world.pick(world.running)
    const to = world.pick(world.running)
    const entry = from?.driver.registry?.shards.of(actor.key)
    if (!from || !to || !entry) return false
    from.driver
      .command({ kind: 'move', shard: entry.key, epoch: entry.epoch, to: to.id }, 5000)
      .catch(() => {})
    return true
  },
}

const PROCESS_FAULT_SHARE = 0.4

/** Injects one fault of that kind, if possible, and counts it. Where machines have processes, one of their faults may follow. */
export async function inject(world: World, kind: FaultKind): Promise<void> {
  await injectOnly(world, kind)
  // A busy peer may be fenced if anything else is wrong, and then [busy-is-not-fenced] would check nothing.
  if (world.processes && kind !== 'busy' && world.random() < PROCESS_FAULT_SHARE)
    await injectOnly(world, world.pick(PROCESS_FAULT_KINDS)!)
}

async function injectOnly(world: World, kind: FaultKind): Promise<void> {
  if (!(await FAULTS[kind](world))) return
  world.say(`fault: ${kind}`)
  world.counts[kind] = (world.counts[kind] ?? 0) + 1
}

/** How long a fault waits for a job to book an item. */
const BOOKING_MS = 5000
/** So many hosts in a row put work into quarantine. The first one has run it without a poison check. */
const TO_QUARANTINE = MOST_LOST + 1
/** Longer than the quarantine of work that has ended five hosts. */
const QUARANTINED_MS = 200_000

/** Ends the host of one job just after it has booked an item, `times` in a row. Any job will do if `job` is undefined. */
async function killInMethod(world: World, times: number, waitMs: number, job?: number): Promise<boolean> {
  const { mesh, reruns } = world
  let kills = 0
  for (; kills < times && reruns; kills++) {
    let host: SimPeer | undefined
    reruns.onBooked = (booked, peer) => {
      job ??= booked
      if (booked === job) host = peer
    }
    if (!(await mesh.clock.run(waitMs, () => host !== undefined))) break
    await mesh.clock.run(world.between(0, 20))
    const { id } = host!
    world.crash(id, processEnds(world))
    mesh.clock.set(moment(world), () => world.boot(machineOf(id)))
  }
  return kills > 0
}

/** Starts a send or an alarm, and ends its hosts until its quarantine makes it a dead letter. */
export async function poisonJob(world: World, reruns: RerunWork): Promise<void> {
  const peer = world.pick(world.live)!
  const job = reruns.startTask(world.mesh, peer, world.work.runtimes.get(peer.id)!)
  await killInMethod(world, 2 * TO_QUARANTINE, QUARANTINED_MS, job)
}

/** The longest wait for a whole mesh. Liveness is checked later. */
const WHOLE_MS = 5000

/** An admission needs one round trip to the head and one commit. A cut link or a pause may delay it. */
const REFUSED_MS = 30_000

/** Until an old disk is refused, it answers with its old state. So nothing else is wrong meanwhile (docs/guarantees.md, limits). */
async function putOldDiskBack(world: World): Promise<boolean> {
  const { mesh, machines } = world
  world.heal()
  const isCalm = await mesh.clock.run(WHOLE_MS, () => world.leaving.size === 0 && machines.isWhole())
  const id = expendable(world)
  const [old, peer] = [id && world.images.get(id), id && mesh.peers.get(id)]
  if (!isCalm || !old || !peer) return false
  // A disk state from the current boot cannot be detected as old, and a registry replica cannot be kept from voting
  // (docs/guarantees.md, limits).
  const keepsRegistry = [peer.driver.pointer, old.image.hardState?.pointer].some((each) =>
    each?.replicas.some((replica) => replica.peer === id),
  )
  if (old.boot === peer.driver.boot || keepsRegistry) return false
  world.goBack(peer.id, old.image)
  await mesh.clock.run(REFUSED_MS, () => world.outdated.size === 0)
  return true
}

function deleteOne(world: World, from: PeerId, how: DeleteOptions): void {
  const { mesh, work } = world
  void work.delete(mesh, mesh.peers.get(from)!, world.pick(work.actors)!, how)
}

function pause(world: World, id: PeerId, ms: number): void {
  world.mesh.freeze(id)
  world.lasting(ms, () => world.mesh.thaw(id))
}

/** From pauses that nobody notices to those that exceed every time-out, including the transport's. */
const silence = (world: World): number => world.between(0, 1) ** 2 * 25_000

function cutFor(world: World, pairs: Pairs): void {
  const ms = silence(world)
  world.say(`cut for ${ms.toFixed(0)} ms: ${pairs.map((pair) => pair.join('–')).join(', ')}`)
  world.lasting(ms, cutPairs(world.mesh.network, pairs))
}

/** Cuts the peer off and reconnects it, again and again. */
function flap(world: World, id: PeerId): void {
  let mend: (() => void) | undefined
  let over = false
  const { clock, network } = world.mesh
  const turn = (): void => {
    if (over) return
    if (mend) mend = void mend()
    else mend = cutPairs(network, around(id, world.ids))
    clock.set(world.between(200, 4000), turn)
  }
  turn()
  world.lasting(silence(world), () => {
    over = true
    mend?.()
  })
}

/** The number of peers that can join in addition to the first ones. */
const MOST_JOINERS = 2

function joinAs(world: World, place: 'lowest' | 'highest'): boolean {
  if (world.ids.length >= world.profile.peers + MOST_JOINERS) return false
  const numbers = world.ids.map((id) => Number(id.slice(-2)))
  world.join(world.mesh.name(place === 'lowest' ? Math.min(...numbers) - 1 : Math.max(...numbers) + 1))
  return true
}

/** An operator removes a peer. Its machine works until that is done, or it has just died for good. */
function remove(world: World): boolean {
  if (world.members.length <= COPIES) return false
  const id = world.pick(world.members)!
  if (world.mayLose(id) && world.random() < 0.5) {
    world.departed.add(id)
    world.replace(id)
  }
  world.remove(id)
  return true
}
