// Lists the open workflows of the whole mesh, from any peer: it asks each owner (workflows/workflow-census.ts), and merges.

import { inspect } from 'node:util'
import { rethrowUnless } from '../../../checkpoint/expected-errors.ts'
import { decode } from '../../../checkpoint/records/codec.ts'
import { text, WrongShape } from '../../../checkpoint/shapes.ts'
import { reasonOf } from '../../../checkpoint/store/errors.ts'
import { type BootId, peerOfBoot } from '../../../mesh/ids.ts'
import { knownNames } from '../../../mesh/peer-names.ts'
import { livingIn } from '../../../mesh/registry/shard-table.ts'
import { DEFAULT_PAGE, LARGEST_PAGE } from '../../api/actor-list.ts'
import { MeshError } from '../../api/errors.ts'
import { checkOptions, FLAG } from '../../api/option-names.ts'
import type { WorkflowCount, WorkflowPage, WorkflowQuery } from '../../api/workflow-types.ts'
import { bootsOn } from '../../driver/presence.ts'
import { checkHost } from '../../driver/rights.ts'
import { DEFAULT_TIMEOUT_MS } from '../../kernel/call/long-calls.ts'
import type { KernelParts } from '../../kernel/host/kernel-parts.ts'
import { Backoff, sleep } from '../../ports/timing.ts'
import {
  addCount,
  COUNT_WAIT_MS,
  type HostedWorkflows,
  hostedWorkflows,
  listPlace,
  oldestOf,
  placeInList,
  WORKFLOWS,
  type WorkflowListPosition,
  type WorkflowsWanted,
} from './open-workflow-requests.ts'

const ANSWER_MS = COUNT_WAIT_MS + 2000
const HEAD_MS = 1000
/** The first and the longest pause before the hosts are asked again. */
const PAUSE_MS = [100, 1000] as const

export class OpenWorkflows {
  readonly #parts: KernelParts

  constructor(parts: KernelParts) {
    this.#parts = parts
  }

  /** Without `allowPartial`, asks again until all hosts have answered. Rejects with MESH_UNAVAILABLE if that takes too long. */
  async page(query: WorkflowQuery = {}): Promise<WorkflowPage> {
    const { mesh, clock, checkOpen } = this.#parts
    const until = clock.now() + DEFAULT_TIMEOUT_MS
    for (const pause = new Backoff(...PAUSE_MS); ; await sleep(clock, pause.next())) {
      checkOpen()
      checkHost(mesh, 'listing workflows')
      const page = await this.#partialPage(this.#checked(query))
      if (page.unreadable === undefined || query.allowPartial) return page
      if (clock.now() >= until)
        throw new MeshError(
          'MESH_UNAVAILABLE',
          `the list may lack workflows: ${page.unreadable.join('; ')}. Try again later, or give allowPartial: true to get those that are in reach`,
          { executed: 'no' },
        )
    }
  }

  async #partialPage(wanted: WorkflowsWanted): Promise<WorkflowPage> {
    const { mesh } = this.#parts
    const behind = await mesh.catchUp(HEAD_MS).then(
      () => [],
      (error: unknown) => [`this peer could not ask the head for the newest registry: ${reasonOf(error)}`],
    )
    const byOwner = Map.groupBy(mesh.registry?.shards.values() ?? [], ({ owner }) => owner)
    const owners = [...byOwner.keys()].filter((owner) => owner !== null)
    const answers = await Promise.all(
      owners.map((owner) => this.#ask(owner, { ...wanted, limit: wanted.limit + 1 })),
    )
    const counts = new Map<string, WorkflowCount>()
    for (const count of answers.flatMap((answer) => answer.counts)) addCount(counts, count)
    const found = answers.flatMap((answer) => answer.workflows)
    const workflows = oldestOf(found, wanted.limit)
    const nameOf = knownNames(mesh)
    const unreadable = [
      ...behind,
      ...(livingIn(byOwner.get(null) ?? []) > 0 ? ['some actors have no host at present'] : []),
      ...answers.flatMap(({ doubt }, n) => (doubt ? `${nameOf(peerOfBoot(owners[n]!))}: ${doubt}` : [])),
    ]
    return {
      counts: [...counts.keys()].sort().map((key) => counts.get(key)!),
      workflows,
      next: found.length > workflows.length ? JSON.stringify(placeInList(workflows.at(-1)!)) : undefined,
      ...(unreadable.length > 0 && { unreadable }),
    }
  }

  async #ask(owner: BootId, wanted: WorkflowsWanted): Promise<HostedWorkflows> {
    const { mesh } = this.#parts
    try {
      const answer = await mesh.ask(peerOfBoot(owner), WORKFLOWS, wanted, ANSWER_MS)
      const hosted = hostedWorkflows(decode(answer))
      const isLive = bootsOn(mesh.members()).includes(owner)
      return isLive ? hosted : { ...hosted, doubt: 'it has restarted, and its actors are being recovered' }
    } catch (error) {
      return { counts: [], workflows: [], doubt: reasonOf(error) }
    }
  }

  #checked(query: WorkflowQuery): WorkflowsWanted {
    checkOptions(query, { type: true, method: true, after: true, limit: true, allowPartial: FLAG }, 'query')
    const { type, method, after, limit = DEFAULT_PAGE } = query
    if (!Number.isInteger(limit) || limit < 1 || limit > LARGEST_PAGE)
      throw new MeshError(
        'BAD_INPUT',
        `limit is ${inspect(limit)}: give a whole number from 1 to ${LARGEST_PAGE}`,
      )
    if (method !== undefined && typeof method !== 'string')
      throw new MeshError('BAD_INPUT', `method is ${inspect(method)}: give its name`)
    return {
      ...(type !== undefined && { type: this.#parts.types.find(type)?.name ?? String(type) }),
      ...(method !== undefined && { method }),
      ...(after !== undefined && { after: placeAfter(after) }),
      limit,
    }
  }
}

function placeAfter(after: string): WorkflowListPosition {
  try {
    return listPlace(JSON.parse(text()(after)))
  } catch (error) {
    rethrowUnless(error, SyntaxError, WrongShape)
    throw new MeshError('BAD_INPUT', `after is ${inspect(after)}: give the "next" of a page, or leave it out`)
  }
}
