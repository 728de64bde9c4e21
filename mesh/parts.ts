// What the roles of the core share. The core makes one of each.

import type { Env } from './env.ts'
import type { Plan } from './head/plan.ts'
import type { KeptLogs } from './logs/kept-logs.ts'
import type { MembershipRole } from './membership/membership.ts'
import type { PointerStore } from './pointer.ts'
import type { Follower } from './registry/follower.ts'
import type { Issuer } from './registry/issuer.ts'

export interface MeshParts {
  readonly env: Env
  readonly membership: MembershipRole
  readonly pointers: PointerStore
  readonly follower: Follower
  readonly issuer: Issuer
  readonly logs: KeptLogs
  readonly plan: Plan
}
