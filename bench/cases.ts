// All cases, in the order in which they run. Another file's case needs one line here. A program that prints its own
// metrics is added with `program(name, about, [its path])`.

import { accessChecks } from './cases/access-checks.ts'
import { calls } from './cases/calls.ts'
import { checkpoints } from './cases/checkpoints.ts'
import { cores } from './cases/cores.ts'
import { type DayOptions, day } from './cases/day.ts'
import { durable } from './cases/durable.ts'
import { far } from './cases/far.ts'
import { gateway } from './cases/gateway.ts'
import { idle, memory } from './cases/idle.ts'
import { indexes } from './cases/indexes.ts'
import { largeCalls } from './cases/large-calls.ts'
import { type LivePhase, live } from './cases/live.ts'
import { liveLists } from './cases/live-lists.ts'
import { reads } from './cases/reads.ts'
import { recovery, restore } from './cases/recovery.ts'
import { registry } from './cases/registry.ts'
import { activation, spawn } from './cases/spawn.ts'
import { type StackOptions, stack } from './cases/stack.ts'
import { start } from './cases/start.ts'
import { tasks } from './cases/tasks.ts'
import { training } from './cases/training.ts'
import { watchers } from './cases/watchers.ts'
import { workflows } from './cases/workflows.ts'
import { gigabytes } from './data/gigabytes.ts'
import { migration } from './data/migration.ts'
import { restoring } from './data/restore.ts'
import { rooms } from './data/rooms.ts'
import { type GrowthOptions, growth } from './growth/growth.ts'
import type { Case } from './harness/case.ts'
import { program } from './harness/program.ts'
import { peersActors } from './peers/actors.ts'
import { peersCalls } from './peers/calls.ts'
import { peersDurable } from './peers/durable.ts'
import { peersRecovery } from './peers/recovery.ts'

export const allCases = (
  dayOptions: DayOptions,
  stackOptions: StackOptions,
  storedBytes: number,
  checkpointSizes: readonly number[],
  livePhases: readonly LivePhase[],
  growthOptions: GrowthOptions,
): readonly Case[] => [
  calls,
  durable,
  reads,
  growth(growthOptions),
  cores(dayOptions.hostFlags),
  gateway,
  watchers,
  live(dayOptions.hostFlags, livePhases),
  liveLists,
  accessChecks,
  workflows,
  indexes(dayOptions.size),
  spawn,
  activation,
  recovery,
  restore,
  registry,
  start,
  idle,
  memory,
  program('large-state', 'a state of 100 MB: event loops, latency and memory in each step of its life', [
    'bench/large-state.ts',
  ]),
  largeCalls,
  tasks(dayOptions.hostFlags),
  checkpoints(checkpointSizes),
  training,
  peersActors(dayOptions.hostFlags),
  peersCalls,
  peersDurable,
  peersRecovery,
  far,
  day(dayOptions),
  stack(stackOptions),
  migration(dayOptions.size),
  rooms,
  gigabytes(dayOptions, storedBytes),
  restoring(storedBytes),
]
