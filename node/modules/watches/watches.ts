// Watches: reads that stay fresh. See README.md.

import { invariant } from '../../../mesh/invariant.ts'
import type { Arguments, Target } from '../../kernel/call/target.ts'
import type { Host } from '../../kernel/host/host.ts'
import type { KernelParts } from '../../kernel/host/kernel-parts.ts'
import type { HostParts } from '../../kernel/host/residents.ts'
import type { Kernel } from '../../kernel/kernel.ts'
import type { Module } from '../../kernel/module.ts'
import { CUT } from './cuts.ts'
import { HostedWatches } from './hosted-watches.ts'
import { WatchInputs } from './inputs.ts'
import { queryOf } from './query.ts'
import { isSyncedWatch, WatchReader } from './reader.ts'
import type { SetRefreshTimer } from './refresher.ts'
import { Subscriptions } from './subscriptions.ts'
import type { WatchQuery } from './watch-frames.ts'

export interface WatchesOptions {
  /** A test mesh puts refreshes off while its clock leaps. */
  readonly harness?: { readonly setRefreshTimer: SetRefreshTimer }
}

export class Watches implements Module {
  readonly subscriptions: Subscriptions
  readonly provides: NonNullable<Module['provides']>
  readonly #parts: KernelParts
  readonly #setRefreshTimer: SetRefreshTimer | undefined
  #hosted: HostedWatches | undefined

  constructor({ parts }: Kernel, { harness }: WatchesOptions) {
    const { mesh, clock } = parts
    const subscriptions = new Subscriptions(parts, () => this.hosted)
    mesh.answer(CUT, (asked) => this.hosted.commits.cut(asked))
    this.#parts = parts
    this.#setRefreshTimer = harness?.setRefreshTimer
    this.subscriptions = subscriptions
    this.provides = {
      watch: (target, method, args, options) => {
        const isSynced = isSyncedWatch(options)
        const query = { ...this.queryOf(target, method, args), ...(isSynced && { isSynced }) }
        const follow = subscriptions.follow.bind(subscriptions, target, query)
        return new WatchReader({ target, method, options, clock, follow })
      },
    }
  }

  host(parts: HostParts, host: Host): HostedWatches {
    const inputs = new WatchInputs(parts.clock, (...followed) => this.subscriptions.follow(...followed))
    this.#hosted = new HostedWatches(parts, host, { inputs, queryOf: this.queryOf }, this.#setRefreshTimer)
    return this.#hosted
  }

  /** The watches that the current boot serves. */
  get hosted(): HostedWatches {
    invariant(this.#hosted !== undefined, 'the kernel has started')
    return this.#hosted
  }

  /** Numbers of the streams of watches: those that this peer has begun, and those that it serves. */
  get streams(): Readonly<Record<'begun' | 'served', number>> {
    return { begun: this.subscriptions.size, served: this.hosted.size }
  }

  /** Whether a live query here is about to show a change. */
  get isBehind(): boolean {
    return this.hosted.isBehind
  }

  /** See {@link queryOf}. */
  readonly queryOf = (target: Target, method: string, args: Arguments): WatchQuery =>
    queryOf(this.#parts, target, method, args)

  stop(): void {
    this.subscriptions.close()
  }
}
