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
import { checkNames } from '../../api/option-names.ts'
import type { WorkflowCount, WorkflowPage, WorkflowQuery } from '../../api/workflow-types.ts'
import { bootsOn } from '../../driver/presence.ts'
import { checkHost } from '../../driver/rights.ts'
import type { KernelParts } from '../../kernel/host/kernel-parts.ts'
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

export class OpenWorkflows {
  readonly #parts: KernelParts

  constructor(parts: KernelParts) {
    this.#parts = parts
  }

  async page(query: WorkflowQuery = {}): Promise<WorkflowPage> {
    const { mesh, checkOpen } = this.#parts
    checkOpen()
    checkHost(mesh, 'listing workflows')
    const wanted = this.#checked(query)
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
    checkNames(query, { type: true, method: true, after: true, limit: true }, 'query')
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
