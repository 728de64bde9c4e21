import { Actor } from 'actor-mesh'
import { Team } from './teams'

/** The nightly job. It goes through a hundred teams a second. */
export class Nightly extends Actor {
  async report(dueAt: Date, after?: string) {
    const { rows, next } = await this.context.index(Team, 'all').page({ after })
    for (const { name } of rows) await this.context.actor(Team, name).send.makeReport(dueAt)
    if (next) this.schedule.after(1000, this.report, dueAt, next)
  }
}
