// `this.workflows`: the workflows of the actor whose method is running.

import { callFor, methodName, type Owner } from './running-call.ts'
import type { Workflows } from './workflow-types.ts'

export function workflowsOf(owner: Owner): Workflows {
  const call = () => callFor(owner, 'this.workflows')
  return {
    start(id, method, ...args) {
      const agenda = call().changing('start a workflow')
      return agenda.workflows.start(id, methodName(owner, method, agenda), args)
    },
    cancel: (id) => call().changing('cancel a workflow').workflows.cancel(id),
    list: () => call().workflows(),
  }
}
