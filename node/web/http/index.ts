// actor-mesh/http: lets browsers and programs in any language call and watch actors.
//
//   import { createGateway, USER } from 'actor-mesh/http'
//
//   const gateway = createGateway(node, {
//     user: (request) => userOfCookie(request.headers.get('cookie')),
//     actors: (expose) => ({
//       Room: expose(Room, { allow: () => true, methods: { say: [USER, z.string()], view: [] } }),
//     }),
//   })
//   gateway.attach(server)   // POST /mesh/Room/lobby/say ["hello"]

/** @internal Left out of the declarations. */
import '#node-version'

export type { HasApi } from './api.ts'
export {
  type Access,
  type Expose,
  type Exposed,
  type ExposedList,
  type ExposeIndex,
  type ExposeIndexOptions,
  type ExposeOptions,
  type GatewayUser,
  type ListRange,
  USER,
} from './expose.ts'
export { createGateway, defineGateway, type Gateway } from './gateway.ts'
export type { GatewayLimits, GatewayOptions, UserBudget } from './options.ts'
export type { Problem } from './protocol.ts'
