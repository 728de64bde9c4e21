// Gives each peer a network namespace and an address of its own, and a cable to one router between them. The router can
// lose packets. Peers connect directly, so TCP sees exactly what it would see on a bad network.

import { readFileSync } from 'node:fs'
import type { PeerOptions } from '../ipc.ts'
import { type LinkChange, type PacketCounts, TestnetLinks } from '../links/links.ts'
import { Namespace, type Privilege } from './namespace.ts'
import {
  type End,
  FOUNDATION,
  isSlow,
  type PacketPath,
  publish,
  queues,
  rules,
  SHOW_COUNTER,
} from './rules.ts'

const PORT = 4001
/** Each peer is alone with the router in a network of its own. */
const FIRST_ADDRESS = 2
const LAST_ADDRESS = 254
const routerOf = (peer: number): string => `10.77.${peer}.1`
/** The address of the machine whose container a peer is, when ports are published. */
const hostOf = (peer: number): string => `10.78.${peer}.1`
/** The router's end of its cable. */
const deviceOf = (peer: number): string => `peer${peer}`

export class RoutedLinks extends TestnetLinks {
  readonly #router: Namespace
  readonly #peers: readonly Namespace[]
  /** The current `tc` commands for each peer with slow directions. */
  readonly #queues = new Map<number, string>()
  readonly #isPublished: boolean
  /** The last part of each peer's address. */
  readonly #addresses: number[]

  private constructor(router: Namespace, peers: readonly Namespace[], isPublished: boolean) {
    super(peers.length)
    this.#router = router
    this.#peers = peers
    this.#isPublished = isPublished
    this.#addresses = peers.map(() => FIRST_ADDRESS)
  }

  /** `isPublished`: peers are behind address translation, and announce the port under which others reach them. */
  static async open(peers: number, privilege: Privilege, isPublished: boolean): Promise<RoutedLinks> {
    const router = await Namespace.make(privilege)
    const namespaces = await Promise.all(Array.from({ length: peers }, () => router.beside()))
    const links = new RoutedLinks(router, namespaces, isPublished)
    try {
      router.script('echo 1 >/proc/sys/net/ipv4/ip_forward')
      for (const [index, { pid }] of namespaces.entries()) links.#plugIn(index, pid)
      router.run(['nft', '-f', '-'], FOUNDATION)
      if (isPublished) links.#publish()
      return links
    } catch (error) {
      links.end()
      throw error
    }
  }

  #plugIn(index: number, pid: number): void {
    const [device, router] = [deviceOf(index), routerOf(index)]
    this.#router.script(
      `ip link add ${device} type veth peer name eth0 netns ${pid}
       ip address add ${router}/24 dev ${device}
       ip link set ${device} up`,
    )
    this.#peers[index]!.script(
      `ip link set lo up
       ip link set eth0 up`,
    )
    this.#number(index)
  }

  #addressOf(peer: number): string {
    return `10.77.${peer}.${this.#addresses[peer]}`
  }

  #number(peer: number): void {
    this.#peers[peer]!.script(
      `ip address flush dev eth0
       ip address add ${this.#addressOf(peer)}/24 dev eth0
       ip route add default via ${routerOf(peer)}`,
    )
  }

  override renumber(peer: number): void {
    const next = this.#addresses[peer]! + 1
    this.#addresses[peer] = next > LAST_ADDRESS ? FIRST_ADDRESS : next
    this.#number(peer)
    if (this.#isPublished) this.#publish()
    this.changed([])
  }

  #publish(): void {
    const inside = this.#peers.map((_, peer) => ({ inside: this.#addressOf(peer), host: hostOf(peer) }))
    this.#router.run(['nft', '-f', '-'], publish(inside, PORT))
  }

  protected changed(changes: readonly LinkChange[]): void {
    const end = (peer: number): End => ({ peer, address: this.#addressOf(peer) })
    const ways = this.directions.map(({ from, to }) => ({
      from: end(from),
      to: end(to),
      condition: this.condition(from, to),
    }))
    for (const to of new Set(changes.map((change) => change.to)))
      this.#queue(
        to,
        ways.filter((way) => way.to.peer === to && isSlow(way.condition)),
      )
    this.#router.run(['nft', '-f', '-'], rules(ways))
  }

  #queue(to: number, slow: readonly PacketPath[]): void {
    const wanted = slow.length > 0 ? queues(deviceOf(to), slow) : ''
    if (wanted === (this.#queues.get(to) ?? '')) return
    if (this.#queues.delete(to)) this.#router.run(['tc', 'qdisc', 'del', 'dev', deviceOf(to), 'root'])
    if (wanted === '') return
    this.#queues.set(to, wanted)
    try {
      this.#router.run(['tc', '-batch', '-'], wanted)
    } catch (error) {
      throw new Error('slow links need CONFIG_NET_SCH_HTB, late ones CONFIG_NET_SCH_NETEM', { cause: error })
    }
  }

  reset(a: number, b: number): void {
    for (const [at, other] of [
      [a, b],
      [b, a],
    ] as const)
      this.#peers[at]!.run(['ss', '--kill', '--tcp', 'dst', this.#reachedAt(other)])
  }

  /** The address under which others reach the peer. */
  #reachedAt(peer: number): string {
    return this.#isPublished ? hostOf(peer) : this.#addressOf(peer)
  }

  options(peer: number): Pick<PeerOptions, 'listen' | 'announce'> {
    const listen = [`0.0.0.0:${PORT}`]
    return this.#isPublished ? { listen, announce: [`${this.#reachedAt(peer)}:${PORT}`] } : { listen }
  }
  command(peer: number): readonly string[] {
    return this.#peers[peer]!.command
  }

  override get packets(): PacketCounts {
    const { nftables } = JSON.parse(this.#router.run(['nft', ...SHOW_COUNTER])) as {
      readonly nftables: readonly { readonly counter?: { readonly packets: number } }[]
    }
    const sum = (file: string, group: string, name: string): number =>
      this.#peers.reduce((total, { pid }) => total + counter(`/proc/${pid}/net/${file}`, group, name), 0)
    return {
      lost: nftables.find(({ counter }) => counter !== undefined)?.counter?.packets ?? 0,
      retransmitted: sum('snmp', 'Tcp:', 'RetransSegs'),
      spurious: sum('netstat', 'TcpExt:', 'TCPDSACKRecvSegs'),
    }
  }

  end(): void {
    for (const namespace of [...this.#peers, this.#router]) namespace.end()
  }
}

/** Each group of counters is a line of names and a line of values. */
function counter(file: string, group: string, name: string): number {
  const [names, values] = readFileSync(file, 'utf8')
    .split('\n')
    .filter((line) => line.startsWith(group))
    .map((line) => line.split(' '))
  return Number(values?.[names?.indexOf(name) ?? -1])
}
