// What code outside node/ may use of watches. The test mesh asks a `Reading` whether it waits, and the fuzzer tries the decoders.

export { Reading } from './reading.ts'
export { digestOfValue, nextValue } from './values.ts'
export { readWatchFrame } from './watch-frames.ts'
