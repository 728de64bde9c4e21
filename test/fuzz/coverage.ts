// Counts which branches an input takes. Modules get their counters as they are loaded, so this one must be loaded first.
// V8's own coverage is made for a report at the end, and not to be read after each of thousands of executions a second.

import { registerHooks } from 'node:module'
import { parseAst } from 'rolldown/parseAst'

/** This project without the fuzzer itself, and the libraries that parse for it. */
const PROJECT = /^(mesh|checkpoint|node|test\/fuzz\/test-support)\//
const LIBRARIES = /\/node_modules\/(cbor-x\/decode\.js|@multiformats\/multiaddr\/)/
const ROOT = new URL('../..', import.meta.url).href
const MOST_BRANCHES = 1 << 16

const counts = new Uint32Array(MOST_BRANCHES)
/** The branches whose count is not 0. */
const taken: number[] = []
let branches = 0

function take(branch: number): void {
  if (counts[branch]!++ === 0) taken.push(branch)
}

interface Syntax {
  readonly type: string
  readonly start: number
  readonly end: number
  readonly [field: string]: unknown
}

/** The fields of a node that may or may not run. */
const BRANCHES: Readonly<Record<string, readonly string[]>> = {
  IfStatement: ['consequent', 'alternate'],
  ConditionalExpression: ['consequent', 'alternate'],
  LogicalExpression: ['right'],
  SwitchCase: ['consequent'],
  CatchClause: ['body'],
  ForStatement: ['body'],
  ForInStatement: ['body'],
  ForOfStatement: ['body'],
  WhileStatement: ['body'],
  FunctionDeclaration: ['body'],
  FunctionExpression: ['body'],
  ArrowFunctionExpression: ['body'],
}

/** Lines keep their numbers, so that stacks stay true. */
function withCounters(source: string, url: string): string {
  const insertions: (readonly [at: number, text: string])[] = []
  const visit = (node: Syntax, isBranch: boolean, isCase: boolean): void => {
    const count = isBranch ? `__take(${branches++ % MOST_BRANCHES})` : ''
    const isBlock = node.type === 'BlockStatement'
    const [before, after] =
      isBlock || isCase
        ? [`${count};`, '']
        : node.type.endsWith('Statement')
          ? [`{${count};`, '}']
          : [`(${count},`, ')']
    if (isBranch) insertions.push([node.start + (isBlock ? 1 : 0), before])
    for (const [field, value] of Object.entries(node))
      for (const [at, child] of [value].flat().entries())
        if (typeof (child as Syntax | null)?.type === 'string')
          visit(
            child as Syntax,
            at === 0 && BRANCHES[node.type]?.includes(field) === true,
            node.type === 'SwitchCase',
          )
    if (isBranch) insertions.push([node.end, after])
  }
  visit(parseAst(source, { lang: url.endsWith('.ts') ? 'ts' : 'js' }) as unknown as Syntax, false, false)
  let from = 0
  let result = ''
  for (const [at, text] of insertions.sort(([a], [b]) => a - b)) {
    result += source.slice(from, at) + text
    from = at
  }
  return result + source.slice(from)
}

/** The branches that the inputs of one target have taken, each with the powers of two of how often. */
export class Coverage {
  readonly #seen = new Uint32Array(MOST_BRANCHES)
  branches = 0

  /** Forgets what has run since the last call. */
  static reset(): void {
    for (const branch of taken) counts[branch] = 0
    taken.length = 0
  }

  /** Adds what has run since `reset`. Returns whether any of it is new. */
  add(): boolean {
    let isNew = false
    for (const branch of taken) {
      const seen = this.#seen[branch]!
      const bit = 1 << Math.min(7, 31 - Math.clz32(counts[branch]!))
      if (seen === 0) this.branches++
      isNew ||= (seen & bit) === 0
      this.#seen[branch] = seen | bit
    }
    return isNew
  }
}

Object.assign(globalThis, { __take: take })
registerHooks({
  load(url, context, next) {
    const loaded = next(url, context)
    const isWanted = LIBRARIES.test(url) || (url.startsWith(ROOT) && PROJECT.test(url.slice(ROOT.length)))
    if (!isWanted || loaded.source === undefined) return loaded
    return { ...loaded, source: withCounters(Buffer.from(loaded.source as string).toString(), url) }
  },
})
