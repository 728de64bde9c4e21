// The mesh as the page knows it: asked every second while the page can be seen.

import { useEffect, useState } from 'preact/hooks'

const EVERY_MS = 1000
/** These are larger, and change less. */
const ACTORS_EVERY = 3
/** Figures are those of this many seconds. */
const WINDOW = 30
/** The chart goes back this far, in seconds. */
const KEPT = 600

/** Resolves with the answer of the node. Rejects with its error, whose `code` and `message` say what to do. */
export async function ask(path, body) {
  const response = await fetch(`v1/${path}`, {
    method: body === undefined ? 'GET' : 'POST',
    ...(body !== undefined && { body: JSON.stringify(body) }),
  }).catch(() => {
    throw new Error('The page has lost its node: "mesh dash" or the node has ended.')
  })
  const answer = await response.json()
  if (response.ok) return answer
  throw Object.assign(new Error(answer.error.message), answer.error)
}

/** What the mesh says now, with the figures of the last minutes. */
export function useMesh() {
  const [mesh, setMesh] = useState({
    samples: [],
    groups: [],
    actors: [],
    members: [],
    reports: [],
    figures: [],
  })
  useEffect(() => {
    let round = 0
    let isOver = false
    const look = async () => {
      try {
        const isLong = round++ % ACTORS_EVERY === 0
        const [status, figures] = await Promise.all([ask('status'), ask('figures')])
        const [groups, members, reports] = isLong
          ? await Promise.all([ask('groups'), ask('members'), ask('reports')])
          : []
        const sample = { at: Date.now() / 1000, methods: methodsOf(figures) }
        if (isOver) return
        setMesh((before) => ({
          status,
          figures,
          groups: groups ?? before.groups,
          actors: groups?.flatMap(namedIn) ?? before.actors,
          members: members ?? before.members,
          reports: reports ?? before.reports,
          samples: [...before.samples, sample].slice(-KEPT),
        }))
      } catch (error) {
        if (!isOver) setMesh((before) => ({ ...before, error }))
      }
      if (!isOver) timer = setTimeout(look, EVERY_MS)
    }
    let timer = setTimeout(look, 0)
    return () => {
      isOver = true
      clearTimeout(timer)
    }
  }, [])
  return mesh
}

/** Only in a small mesh are these all actors. */
const namedIn = (group) => group.names.map((name) => ({ ...group, name }))

/** The type has more actors than `mesh.actors` names. */
export const hasUnnamed = ({ groups }, type) =>
  groups.some((group) => group.type === type && group.count > group.names.length)

/** How many actors these groups, or lines of a report, stand for. */
export const actorsIn = (groups) => groups.reduce((sum, { count = 1 }) => sum + count, 0)

/** The counts of all peers together, by `Type.method`. */
function methodsOf(figures) {
  const methods = new Map()
  for (const { methods: own = [] } of figures)
    for (const { type, method, calls, errors, lastError, running, times } of own) {
      const name = `${type}.${method}`
      const sum = methods.get(name) ?? { name, calls: 0, failed: 0, codes: {}, running: 0, ms: 0 }
      if (lastError?.at > (sum.lastError?.at ?? 0)) sum.lastError = { ...lastError, type }
      sum.calls += calls
      sum.running += running
      sum.ms += times.sumMs
      for (const [code, count] of Object.entries(errors)) {
        sum.failed += count
        sum.codes[code] = (sum.codes[code] ?? 0) + count
      }
      methods.set(name, sum)
    }
  return methods
}

const NOTHING = { calls: 0, failed: 0, ms: 0, codes: {} }

/** What each method did in the last half minute; until that is over, since the peers began to count. */
export function recentMethods({ samples, figures }) {
  const last = samples.at(-1)
  if (last === undefined) return { methods: [], since: '' }
  const first = samples.at(-1 - WINDOW)
  const seconds = first
    ? last.at - first.at
    : Math.max(1, ...figures.map(({ sinceMs = 0 }) => sinceMs)) / 1000
  const methods = [...last.methods.values()].map((now) => {
    const before = first?.methods.get(now.name) ?? NOTHING
    const calls = Math.max(0, now.calls - before.calls)
    return {
      name: now.name,
      lastError: now.lastError,
      calls,
      perSecond: calls / seconds,
      failed: Math.max(0, now.failed - before.failed),
      codes: Object.keys(now.codes).filter((code) => now.codes[code] > (before.codes[code] ?? 0)),
      ms: calls === 0 ? 0 : (now.ms - before.ms) / calls,
    }
  })
  return { methods, since: first ? 'in the last half minute' : 'since the peers started' }
}

/** Those of all peers: a stuck actor is known to its host only. */
export const warningsOf = ({ status, figures }) => [
  ...new Set([...status.warnings, ...figures.flatMap(({ warnings = [] }) => warnings)]),
]

/** Calls and errors a second, for the chart: times, calls, errors. */
export function ratesOf(samples) {
  const total = ({ methods }, key) => [...methods.values()].reduce((sum, method) => sum + method[key], 0)
  const rates = [[], [], []]
  for (const [n, sample] of samples.entries()) {
    const before = samples[n - 1]
    if (before === undefined) continue
    const seconds = sample.at - before.at
    rates[0].push(sample.at)
    rates[1].push(Math.max(0, total(sample, 'calls') - total(before, 'calls')) / seconds)
    rates[2].push(Math.max(0, total(sample, 'failed') - total(before, 'failed')) / seconds)
  }
  return rates
}
