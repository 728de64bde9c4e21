// The jobs of a web server with a peer inside, with default settings. It uses the package only by its name, so it also
// runs on another copy of it.

import { Actor, createNode, index, type MeshNode, type NodeOptions, unique } from 'actor-mesh'
import { checksum, emailOf, type MeshApp, newAccount, PAGE, type Account as State, serve } from './app.ts'
import { type Counts, countNativeWork } from './counts.ts'

class Account extends Actor<State> {
  static readonly options = { methods: { read: { read: true }, transfer: { transaction: true } } }
  static readonly indexes = {
    email: unique((s: State) => s.email),
    latest: index((s: State) => ({ key: [s.team, s.at] })),
  }
  override state = { id: 0, email: '', team: 0, balance: 0, at: 0, profile: '' }

  signUp(account: State): void {
    this.state = account
  }
  read(): State {
    return this.state
  }
  visit(at: number): void {
    this.state.at = Math.max(this.state.at, at)
  }
  claim(email: string): void {
    this.state.email = email
  }
  credit(): void {
    this.state.balance++
  }
  async pay(to: string): Promise<void> {
    this.state.balance--
    await this.context.actor(Account, to).credit()
  }
  transfer(to: string): Promise<void> {
    return this.pay(to)
  }
}

const nativeWork = await countNativeWork(import.meta.resolve('actor-mesh'))
let node: MeshNode
let nameOf = (id: number): string => `${id}`

/** Makes an account's team its placement key. Call it before `start`. */
export function keyByTeam(teams: number): void {
  Object.assign(Account.options, { placementKey: { before: ':' } })
  nameOf = (id) => `${id % teams}:${id}`
}

/** The peer's name is the number of its server. Resolves with the port for HTTP. */
export async function start(options: NodeOptions): Promise<number> {
  node = await createNode({ keep: true, ...options, actors: { Account } })
  return (await serve(app)).port
}

export const invite = (): Promise<string> => node.admin.members.invite()

export function isSettled(peers: number): boolean {
  const { admitted, members, registrySafe, missingLinks } = node.admin.status()
  return admitted && members === peers && registrySafe && missingLinks.length === 0
}

export const counts = (): Counts => ({ ...nativeWork, messages: node.admin.status().messages.sent })

/** An older copy of the package has no pages with states. */
export const hasStates = (): boolean => 'states' in node

const account = (id: number) => node.actor(Account, nameOf(id))
const latest = (team: number) => ({ prefix: [team] as const, reverse: true, limit: PAGE })

const app: MeshApp = {
  signUp: (id, team, at) => account(id).signUp(newAccount(id, team, at)),
  read: (id) => account(id).read(),
  visit: (id, at) => account(id).visit(at),
  async names(team) {
    const { rows } = await node.index(Account, 'latest').page(latest(team))
    return rows.map(({ name }) => Number(name.split(':').at(-1)))
  },
  accounts: async (team) => Promise.all((await app.names(team)).map(app.read)),
  async page(team) {
    if (!hasStates()) return app.accounts(team)
    const { rows } = await node.index(Account, 'latest').page({ ...latest(team), states: true })
    return rows.map(({ state }) => state)
  },
  pay: (from, to) => account(from).pay(nameOf(to)),
  transfer: (from, to) => account(from).transfer(nameOf(to)),
  async readAll() {
    const balances = new Map<number, number>() // The feed may give an account twice.
    for await (const { state } of node.changes(Account, { follow: false }))
      balances.set(state!.id, state!.balance)
    return checksum(balances.entries().map(([id, balance]) => ({ id, balance })))
  },
  credit: (id) => account(id).credit(),
  claim: (id, address) => account(id).claim(emailOf(address)),
  hostOf: async (id) => Number(node.admin.actors.status(Account, nameOf(id))?.peer?.name),
}
