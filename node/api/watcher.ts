// The type of `ref.watch.method`, for the references of a node and of a client. It needs no types of Node.js.

/**
 * The function that makes the watch `Made`. If the method cannot be watched, it asks for a `this` that nobody has, and
 * the compiler's message gives the reason. Unlike a missing member, it still fits where `Reads` is only `string`.
 */
export type Watcher<Method extends string, Reads, Args extends unknown[], Made> = [Method & Reads] extends [
  never,
]
  ? (
      this: `${Method} can't be watched, because options.methods does not mark it as a read`,
      ...args: Args
    ) => Made
  : (...args: Args) => Made
