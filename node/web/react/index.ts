// `actor-mesh/react`: the watches of a client as a hook.
//
//     const { value, live, error } = useWatch(room.watch.view())

export { useWatch } from './hooks.ts'
