// Actors that do what no actor should; each repeats its own mistake. The workload promises nothing itself: it shows how
// other actors fare meanwhile.

import type { Workload } from '../workload.ts'

const MISTAKES = ['timer', 'rejection', 'unreadable', 'exit', 'wait', 'block', 'crash'] as const

export const mistakes: Workload = {
  name: 'mistakes',
  isHostile: true,
  next: ({ random }) => {
    const method = MISTAKES[Math.floor(random() * MISTAKES.length)]!
    return { type: 'ChaosMistake', name: method, method, args: [] }
  },
  final: () => [],
  check: () => [],
}
