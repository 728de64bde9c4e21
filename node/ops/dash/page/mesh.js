// The mesh as the page knows it: asked every second.

import { useEffect, useMemo, useRef, useState } from 'preact/hooks'
import { ask } from './ask.js'
import { standings } from './standing.js'

const EVERY_MS = 1000
/** These are larger, and change less. */
const ACTORS_EVERY = 3
/** Metrics are those of this many seconds. */
const WINDOW = 30
/** The charts go back this far, with a point for each step. In seconds. */
const KEPT = 600
const STEP = 5
/** Polling takes at most this share of the time, because a large state costs its peer much. */
const READING_SHARE = 0.1
/** Without an answer for so long, the page is out of date. The metrics alone take two seconds while another peer is silent. */
const LATE_MS = 4000
const LATE = {
  code: 'NO_ANSWER',
  message: 'The peer that serves it does not answer. That process may be frozen or overloaded.',
}

const poll = (path) => ask(path, undefined, null)

/** What the mesh says now, with the metrics of the last minutes. With an `error`, it is what the mesh said at `heardAt`. */
export function useMesh() {
  const [mesh, setMesh] = useState({ samples: [], trends: new Map() })
  useEffect(() => {
    let round = 0
    let isOver = false
    const fail = (error) => {
      round = 0 // The next answer renews everything.
      if (!isOver) setMesh((before) => ({ ...before, error }))
    }
    const look = async () => {
      const late = setTimeout(fail, LATE_MS, LATE)
      try {
        const [status, metrics] = await Promise.all(['status', 'metrics'].map(poll))
        const [groups, members, reports] =
          round++ % ACTORS_EVERY === 0 ? await Promise.all(['groups', 'members', 'reports'].map(poll)) : []
        const heardAt = Date.now()
        if (isOver) return
        setMesh(({ error: _, ...before }) => ({
          ...before,
          ...(groups && { ...standings(status, members, groups), reports }),
          status,
          metrics,
          heardAt,
          samples: [...before.samples, { at: heardAt / 1000, metrics }].slice(-1 - WINDOW),
          trends: withTrends(before.trends, metrics, heardAt / 1000),
        }))
      } catch (error) {
        fail(error)
      } finally {
        clearTimeout(late)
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

/**
 * An answer that may be costly: `[{ value, error }, refresh]`. Refreshes come one at a time, and the last one is never
 * left out. `read` must not change.
 */
export function useAnswer(read) {
  const [answer, setAnswer] = useState({})
  const refresh = useMemo(() => {
    let [isWanted, isReading] = [false, false]
    return async () => {
      isWanted = true
      if (isReading) return
      for (isReading = true; isWanted;) {
        isWanted = false
        const began = performance.now()
        setAnswer(
          await read().then(
            (value) => ({ value }),
            (error) => ({ error }),
          ),
        )
        // A read that waited for a lost peer has cost nothing, so the pause has a limit.
        await pause(Math.min(10 * EVERY_MS, (performance.now() - began) / READING_SHARE))
      }
      isReading = false
    }
  }, [])
  return [answer, refresh]
}

/**
 * The answer to a query that changes, or `{ error }`. Only one is asked for at a time. It is asked again with each `beat`,
 * unless nobody looks or it says `isCostly`. Until the answer to a new query is there, the last one has `isOld`.
 */
export function useQuery(query, read, beat) {
  const [answer, setAnswer] = useState({})
  const isAsking = useRef(false)
  const wanted = JSON.stringify(query)
  const look = async () => {
    if (isAsking.current || query === undefined) return
    isAsking.current = true
    const found = await read(query).catch((error) => ({ error }))
    isAsking.current = false
    setAnswer({ ...found, query, wanted })
  }
  useEffect(() => void (answer.wanted !== wanted && look()), [wanted, answer])
  useEffect(() => void (document.hidden || answer.isCostly || look()), [beat])
  return { ...answer, isOld: answer.wanted !== wanted }
}

/** Calls `changed` at each new record of the actor. Returns whether the watch works. */
export function useWatch({ type, name }, changed) {
  const [isLive, setLive] = useState(false)
  useEffect(() => {
    if (document.hidden) return // A browser has few connections for all its tabs.
    const over = new AbortController()
    const follow = async () => {
      const body = JSON.stringify({ type, name })
      const response = await fetch('v1/watch', { method: 'POST', body, signal: over.signal })
      const lines = response.body.pipeThrough(new TextDecoderStream()).getReader()
      for (let read = await lines.read(); !read.done; read = await lines.read()) {
        setLive(response.ok && !read.value.includes('error'))
        changed()
      }
    }
    const keepFollowing = async () => {
      for (; !over.signal.aborted; await pause(ACTORS_EVERY * EVERY_MS)) {
        await follow().catch(() => {}) // The page says elsewhere what is wrong.
        setLive(false)
      }
    }
    void keepFollowing()
    return () => over.abort()
  }, [document.hidden])
  return isLive
}

const pause = (ms) => new Promise((resolve) => setTimeout(resolve, ms))

/** How many actors these groups, or lines of a report, stand for. */
export const actorsIn = (groups) => groups.reduce((sum, { count = 1 }) => sum + count, 0)

/** Not one of the mesh's own, such as the receipts of transactions. */
export const isOfApp = ({ type }) => !type.startsWith('mesh:')

/** The counts of all peers together, by `Type.method`. */
function methodsOf(metrics) {
  const methods = new Map()
  for (const { methods: own = [] } of metrics)
    for (const { type, method, calls, errors, lastError, running, times } of own) {
      const name = `${type}.${method}`
      const sum = methods.get(name) ?? { name, type, calls: 0, failed: 0, codes: {}, running: 0, ms: 0 }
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
export function recentMethods({ samples, metrics }) {
  const last = samples.at(-1)
  if (last === undefined) return { methods: [], since: '' }
  const first = samples.at(-1 - WINDOW)
  const seconds = first
    ? last.at - first.at
    : Math.max(1, ...metrics.map(({ sinceMs = 0 }) => sinceMs)) / 1000
  // What a peer had counted is gone when it is lost, or starts again.
  const stillCounts = ({ peer, sinceMs }) =>
    metrics.some((now) => now.peer.peerId === peer.peerId && now.sinceMs >= sinceMs)
  const earlier = methodsOf(first?.metrics.filter(stillCounts) ?? [])
  const methods = [...methodsOf(metrics).values()].map((now) => {
    const before = earlier.get(now.name) ?? NOTHING
    const calls = Math.max(0, now.calls - before.calls)
    return {
      name: now.name,
      type: now.type,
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

/** The warnings of all peers, as `{ text, code, actors }`: a stuck actor is known to its host only. */
export function warningsOf({ status, metrics }) {
  const all = [status, ...metrics.filter(({ peer }) => peer.peerId !== status.peerId)].flatMap(
    ({ warnings = [], warningDetails }) => warningDetails ?? warnings.map((text) => ({ text, actors: [] })),
  )
  return Array.from(
    Map.groupBy(all, ({ text }) => text).values(),
    (alike) => alike.find(({ code }) => code) ?? alike[0],
  )
}

/** The totals of each peer over time. What a peer has forgotten in a crash stays on the page. */
function withTrends(before, metrics, now) {
  const trends = new Map(before)
  for (const { peer, trend } of metrics.filter(({ missing }) => !missing)) {
    const told = trend.map((totals) => ({ ...totals, at: now - totals.agoMs / 1000 }))
    const older = (before.get(peer.peerId) ?? []).filter(({ at }) => at > now - KEPT && at < told[0].at - 1)
    trends.set(peer.peerId, [...older, ...told])
  }
  return trends
}

/** How much one of the totals has grown between two times. It falls when its peer starts again. */
function growth(trend, key, from, to) {
  let sum = 0
  for (let n = 1; n < trend.length; n++) {
    const [a, b] = [trend[n - 1], trend[n]]
    const overlap = Math.min(to, b.at) - Math.max(from, a.at)
    if (overlap > 0) sum += (Math.max(0, b[key] - a[key]) * overlap) / (b.at - a.at)
  }
  return sum
}

/** For the charts: times in seconds, calls and errors a second, and the average milliseconds of a call. */
export function ratesOf({ trends, samples }) {
  const all = [...trends.values()]
  const now = samples.at(-1).at
  const first = Math.max(now - KEPT, Math.min(now - 60, ...all.map(([{ at }]) => at + STEP)))
  const times = []
  for (let at = Math.ceil(first / STEP) * STEP; at < now; at += STEP) times.push(at)
  times.push(now)
  const perSecond = (key) =>
    times.map((at) => all.reduce((sum, trend) => sum + growth(trend, key, at - STEP, at), 0) / STEP)
  const calls = perSecond('calls')
  return {
    times,
    calls,
    errors: perSecond('errors'),
    ms: perSecond('sumMs').map((sum, n) => (calls[n] > 0 ? sum / calls[n] : null)),
  }
}

/** The name of the machine of a peer or a boot. The ID of an attached process is `<machine>.<nonce>`. */
export const machineName = ({ members }, id) =>
  members.find(({ peerId }) => peerId === id.split(/[./]/)[0])?.name
