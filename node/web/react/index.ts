// `actor-mesh/react`: the watches and presences of a client as hooks.
//
//     const { value, live, error } = useWatch(room.watch.view())

export { usePresence, useWatch } from './hooks.ts'
