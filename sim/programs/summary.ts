// Counts what a series of programs has found, and what it has tried.

import type { Checked } from './check.ts'
import { everyOp, type Op, typeOf } from './program.ts'

/** These fields of an operation only say where it is. */
const NO_FORMS: readonly string[] = ['kind', 'id', 'ops', 'actor', 'to', 'ms', 'hops']

const formsOf = (op: Op): string[] =>
  Object.entries(op)
    .filter(([name, value]) => value !== undefined && !NO_FORMS.includes(name))
    .map(([name, value]) => `${op.kind} ${name}${typeof value === 'string' ? ` ${value}` : ''}`)

class Counts extends Map<string, number> {
  add(names: Iterable<string>): void {
    for (const name of names) this.set(name, (this.get(name) ?? 0) + 1)
  }

  lines(title: string): string[] {
    const rows = [...this.keys()].sort().map((name) => `${String(this.get(name)).padStart(8)}  ${name}`)
    return [`${title}:${rows.length === 0 ? ' none' : ''}`, ...rows]
  }
}

export class Summary {
  programs = 0
  failed = 0
  /** Both count programs. */
  readonly findings = new Counts()
  readonly excuses = new Counts()
  /** Only those that have begun. */
  readonly operations = new Counts()
  /** Only those that have struck. */
  readonly faults = new Counts()
  readonly styles = new Counts()
  #events = 0

  add({ program, outcome, findings, excuses }: Checked): void {
    this.programs++
    this.styles.add([program.style ?? 'none'])
    if (findings.length > 0) this.failed++
    this.findings.add(new Set(findings.map(({ kind }) => kind)))
    this.excuses.add(new Set(excuses))
    if (outcome === undefined) return
    const { app, faults, told, events } = outcome
    this.#events += events
    this.faults.add(faults.struck.map((kind) => (program.upgrades ? `${kind}, in an upgrade` : kind)))
    for (const op of everyOp(app).filter(({ id }) => faults.begun.has(id) || told.has(id))) {
      this.operations.add([op.kind, ...formsOf(op)])
      if (op.kind === 'call') this.operations.add([`call of ${typeOf(op.actor)}`])
    }
  }

  toString(): string {
    return [
      ...this.styles.lines('styles'),
      ...this.operations.lines('operations that have begun'),
      ...this.faults.lines('faults that have struck'),
      ...this.excuses.lines('programs that needed an excuse'),
      ...this.findings.lines('programs with a finding'),
      `${this.programs} programs, ${this.failed} failed, ${Math.round(this.#events / this.programs)} events each`,
    ].join('\n')
  }
}
