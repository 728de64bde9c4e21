// `actor-mesh/react`: the watches and connections of a client as hooks.
//
//     const { value, live, error } = useWatch(room.watch.view())
//     const { send } = useConnection(room, (message) => show(message))

export { useConnection, useWatch } from './hooks.ts'
