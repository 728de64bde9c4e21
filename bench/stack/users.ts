// The users of the app. They know what every account must contain, so each answer is checked against that.
// A request that fails counts as not having happened.

import { randomInt } from 'node:crypto'
import { type Account, type App, checksum, emailOf, FIRST_BALANCE, PAGE, PROFILE_LENGTH } from './app.ts'

const TEAM_SIZE = 100

/** An account's team is its ID modulo this. */
export const teamsFor = (size: number): number => Math.ceil(size / TEAM_SIZE)

export class Users {
  wrong = 0
  readonly #app: App
  readonly #teams: number
  readonly #accounts: { readonly id: number; balance: number; at: number }[]
  /** The latest of each team that was asked for since its last change. */
  readonly #latest = new Map<number, readonly number[]>()
  /** No two visits have the same time, so a team has only one right order. */
  #now = Date.now()

  constructor(app: App, size: number) {
    this.#app = app
    this.#teams = teamsFor(size)
    this.#accounts = Array.from({ length: size }, (_, id) => ({
      id,
      balance: FIRST_BALANCE,
      at: this.#now++,
    }))
  }

  signUp(id: number): Promise<unknown> {
    return this.#app.signUp(id, id % this.#teams, this.#accounts[id]!.at)
  }

  async read(among?: number): Promise<void> {
    const id = randomInt(this.#first(among))
    this.#expect(this.#isAccount(await this.#app.read(id), id))
  }

  async visit(): Promise<void> {
    const [account, at] = [this.#accounts[randomInt(this.#first())]!, this.#now++]
    await this.#app.visit(account.id, at)
    account.at = Math.max(account.at, at)
    this.#latest.delete(account.id % this.#teams)
  }

  async latest(how: 'names' | 'accounts' | 'page'): Promise<void> {
    const team = randomInt(this.#teams)
    const [rows, ids] = [await this.#app[how](team), this.#latestOf(team)]
    const isRight = (row: number | Account, n: number) =>
      typeof row === 'number' ? row === ids[n] : this.#isAccount(row, ids[n]!)
    this.#expect(rows.length === ids.length && rows.every(isRight))
  }

  async move(how: 'pay' | 'transfer', among?: number): Promise<void> {
    const count = this.#first(among)
    const from = randomInt(count)
    await this.#move(how, from, (from + randomInt(1, count)) % count)
  }

  async moveInTeam(): Promise<void> {
    const from = randomInt(this.#first())
    const team = from % this.#teams
    const members = Math.ceil((this.#first() - team) / this.#teams)
    const other = (Math.floor(from / this.#teams) + randomInt(1, members)) % members
    await this.#move('transfer', from, team + other * this.#teams)
  }

  async #move(how: 'pay' | 'transfer', from: number, to: number): Promise<void> {
    await this.#app[how](from, to)
    this.#accounts[from]!.balance--
    this.#accounts[to]!.balance++
  }

  async readAll(): Promise<void> {
    this.#expect((await this.#app.readAll()) === checksum(this.#accounts))
  }

  #first(among = Number.POSITIVE_INFINITY): number {
    return Math.min(among, this.#accounts.length)
  }

  #latestOf(team: number): readonly number[] {
    let ids = this.#latest.get(team)
    if (ids === undefined) {
      const members = []
      for (let id = team; id < this.#accounts.length; id += this.#teams) members.push(this.#accounts[id]!)
      ids = members
        .sort((a, b) => b.at - a.at)
        .slice(0, PAGE)
        .map(({ id }) => id)
      this.#latest.set(team, ids)
    }
    return ids
  }

  #isAccount(seen: Account | undefined, id: number): boolean {
    const { balance, at } = this.#accounts[id]!
    return (
      seen?.email === emailOf(id) &&
      seen.balance === balance &&
      seen.at === at &&
      seen.profile.length === PROFILE_LENGTH
    )
  }

  #expect(isRight: boolean): void {
    if (!isRight) this.wrong++
  }
}
