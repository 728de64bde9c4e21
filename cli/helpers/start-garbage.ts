// Loading a peer leaves some 10 MiB of garbage, which V8 keeps for as long as the peer is idle. Only the package's own
// program collects it: the heap of an app is not ours to stop.

/** By then, the peer has met the others. */
const AFTER_MS = 5_000
/** Collecting a heap of this size takes some tens of milliseconds. A larger one could delay answers. */
const SMALL_HEAP_BYTES = 48 * 1024 * 1024

export function collectStartGarbage(): void {
  setTimeout(() => {
    if (!process.features.inspector || process.memoryUsage().heapUsed > SMALL_HEAP_BYTES) return
    // A session within the process opens no port. `gc()` would need a flag of V8, which invalidates the compile cache.
    const session = new (process.getBuiltinModule('node:inspector').Session)()
    session.connect()
    session.post('HeapProfiler.collectGarbage', () => setImmediate(() => session.disconnect()))
  }, AFTER_MS).unref()
}
