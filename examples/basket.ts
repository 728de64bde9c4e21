// The actor for basket.night.test.ts. It is ordinary app code, without anything for tests.

import { Actor } from 'actor-mesh'

export class Basket extends Actor<{ items: string[] }> {
  static readonly options = { methods: { items: { read: true } } }
  override state = { items: [] as string[] }

  /** Returns the present number of items. */
  add(item: string): number {
    this.state.items.push(item)
    return this.state.items.length
  }

  items(): readonly string[] {
    return [...this.state.items]
  }
}
