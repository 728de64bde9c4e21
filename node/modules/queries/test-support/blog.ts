// Articles, their authors, and lists that show both: for the tests of live queries.

import { Actor, index } from '../../../index.ts'

/** The arguments of each run of `Views.shelf`. */
export const runs: string[] = []

export class Author extends Actor<{ nick: string; visits: number }> {
  static readonly options = { methods: { nick: { read: true }, knownNick: { read: true } }, idleMs: 60_000 }
  override state = { nick: '', visits: 0 }
  rename(nick: string): void {
    this.state.nick = nick
  }
  visit(): void {
    this.state.visits++
  }
  nick(): string {
    return this.state.nick
  }
  knownNick(): string {
    if (this.state.nick === '') throw new RangeError('nobody has that name')
    return this.state.nick
  }
}

interface Published {
  shelf: string
  author: string
  likes: number
}

export class Article extends Actor<Published> {
  static readonly indexes = {
    byShelf: index(({ shelf, author }: Published) => shelf && { key: shelf, value: { author } }),
  }
  override state = { shelf: '', author: '', likes: 0 }
  publish(shelf: string, author: string): void {
    Object.assign(this.state, { shelf, author })
  }
  like(): void {
    this.state.likes++
  }
}

export class Views extends Actor<{ heading: string; visits: number }> {
  static readonly options = { methods: { shelf: { read: true }, shelves: { read: true } }, idleMs: 60_000 }
  override state = { heading: '', visits: 0 }
  head(heading: string): void {
    this.state.heading = heading
  }
  visit(): void {
    this.state.visits++
  }
  async shelf(shelf: string): Promise<string> {
    runs.push(shelf)
    const { rows } = await this.context.index(Article, 'byShelf').page({ prefix: [shelf] })
    const lines = rows.map(
      async ({ name, value }) => `${name} by ${await this.context.actor(Author, value.author).nick()}`,
    )
    return this.state.heading + (await Promise.all(lines)).join()
  }
  /** Not declared as `async`. */
  shelves(names: string[]): Promise<string[]> {
    return Promise.all(names.map((name) => this.context.actor(Views, this.context.name).shelf(name)))
  }
}
