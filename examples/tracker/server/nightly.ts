import { Actor } from 'actor-mesh'
import { Person } from './people'
import { Team } from './teams'

/** The nightly jobs. Each goes through a hundred actors a second. */
export class Nightly extends Actor {
  async report(dueAt: Date, after?: string) {
    const { rows, next } = await this.context.index(Team, 'all').page({ after })
    for (const { name } of rows) await this.context.actor(Team, name).send.makeReport(dueAt)
    if (next) this.schedule.after(1000, this.report, dueAt, next)
  }

  /** A consumer that begins anew, as after a restore, is not told of earlier deletions. This finds them. */
  async sweep(dueAt: Date, after?: string) {
    const { rows, next } = await this.context.index(Person, 'all').page({ after })
    for (const { name } of rows) await this.context.actor(Person, name).send.eraseIfDeleted()
    if (next) this.schedule.after(1000, this.sweep, dueAt, next)
  }
}
