// The budgets of a gateway's users and groups. Each is known by a hash, so that a long ID takes no more memory than a short one.

import { hash } from 'node:crypto'
import { CLIENT_BYTES } from '../../limits/memory-budget.ts'
import { Budget, type BudgetAllowance, type Commons, RESERVED_SHARE } from './budget.ts'
import { FairQueue } from './fair-queue.ts'
import { Holdings } from './holdings.ts'
import type { GatewaySettings, UserBudget } from './options.ts'
import { gatewayFull } from './problems.ts'

/** 66 bits, in base64: too many for a visitor to find a cookie with the hash of somebody else. */
const HASH_LENGTH = 11
/** By default, a group has the rates of this many users, and this share of the memory for clients. */
const GROUP = { users: 4, share: 0.5 } as const
/** For a test mesh, which must not depend on its machine. */
const TEST_CLIENT_BYTES = 2 ** 30
/** Unused budgets are dropped when there are this many, and whenever their number has doubled. */
const FIRST_SWEEP = 1000

const digestOf = (text: string): string => hash('sha256', text, 'base64url').slice(0, HASH_LENGTH)

export const accountOf = (user: string, group: string | undefined): string =>
  digestOf(user) + (group === undefined ? '' : digestOf(group))

/** Empty for a user without a group. */
export const groupOf = (account: string): string => account.slice(HASH_LENGTH)

/** All gateways of a node share its memory and its event loop. */
const ofNodes = new WeakMap<object, Commons>()

export class Accounts {
  /** What the clients of all gateways of the node may hold. */
  readonly clientBytes: number
  readonly queue: FairQueue
  readonly #settings: GatewaySettings
  readonly #commons: Commons
  /** A budget outlasts its user's connections, or connecting again would cancel a debt. */
  readonly #users = new Map<string, Budget>()
  readonly #groups = new Map<string, Budget>()
  #sweepAt = FIRST_SWEEP

  constructor(node: object, settings: GatewaySettings) {
    const ofMachine: number | undefined = Reflect.get(node, CLIENT_BYTES)
    const bytes = ofMachine ?? TEST_CLIENT_BYTES
    const ofNode = ofNodes.get(node) ?? {
      holdings: new Holdings({ bytes }, gatewayFull),
      queue: new FairQueue(ofMachine !== undefined),
      answers: { unreservedBytes: bytes * RESERVED_SHARE, waiting: new Set<Budget>() },
    }
    ofNodes.set(node, ofNode)
    const connections = settings.limits.maxConnections
    this.#commons = { ...ofNode, holdings: new Holdings({ connections }, gatewayFull, ofNode.holdings) }
    this.clientBytes = bytes
    this.queue = ofNode.queue
    this.#settings = settings
  }

  /** Throws RequestRefused unless the rates allow another request. A flood of new visitors makes no budgets. */
  admit(account: string): Budget {
    this.#groups.get(groupOf(account))?.check()
    const budget = this.#budgetOf(account)
    budget.check()
    return budget
  }

  #budgetOf(account: string): Budget {
    const known = this.#users.get(account)
    if (known !== undefined) return known
    if (this.#users.size >= this.#sweepAt) this.#sweep()
    const group = groupOf(account)
    if (group !== '' && !this.#groups.has(group))
      this.#groups.set(group, new Budget(this.#allowanceOf(group), this.#commons))
    const budget = new Budget(this.#settings.budget, this.#commons, this.#groups.get(group))
    this.#users.set(account, budget)
    return budget
  }

  #allowanceOf(group: string): BudgetAllowance {
    const { budget, groupBudgets } = this.#settings
    const usual: Record<keyof UserBudget, number> = { ...budget }
    for (const name of Object.keys(usual) as (keyof UserBudget)[]) usual[name] *= GROUP.users
    usual.heldBytes = this.clientBytes * GROUP.share
    const [, own] = Object.entries(groupBudgets).find(([name]) => digestOf(name) === group) ?? []
    return { ...usual, ...groupBudgets['default'], ...own, isGroup: true }
  }

  #sweep(): void {
    for (const [account, { isUnused }] of this.#users) if (isUnused) this.#users.delete(account)
    const withMembers = new Set(this.#users.values().map(({ group }) => group))
    for (const [name, group] of this.#groups)
      if (!withMembers.has(group) && group.isUnused) this.#groups.delete(name)
    this.#sweepAt = FIRST_SWEEP + 2 * this.#users.size
  }
}
