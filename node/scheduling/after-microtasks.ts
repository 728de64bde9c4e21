// Waits until all promises have settled that can settle without an event. That is far cheaper than a turn of the event loop, and
// keeps a simulation deterministic.

/** Taken now, because an app's fake timers may replace it later. */
const { nextTick } = process
const READY = Promise.resolve()

/** Calls `work` when no microtask is left. The tick has to be asked for in a microtask: from another tick, it would run before them. */
export const afterMicrotasks = (work: () => void): void => void READY.then(() => nextTick(work))
