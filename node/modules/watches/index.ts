// What code outside node/ may use of watches. The test mesh asks a `WatchReading` whether it waits, and the fuzzer tries the decoders.
// The simulator counts the messages of a cut.

export { cutsOf } from './cuts.ts'
export { MAX_QUERY_BYTES } from './query.ts'
export { MOST_DEPTH, MOST_INPUTS, WatchReading } from './reading.ts'
export { digestOfValue, nextValue } from './values.ts'
export { readWatchFrame } from './watch-frames.ts'
