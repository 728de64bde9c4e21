// Holds the inputs of a job from the moment at which the app gives them, while the job is still being opened.
//
// - [inputs-are-held-at-once] A live source does not wait for its reader: readline drops the lines that nobody listens for, and a
//   stream's error without a listener ends the process. Generators and streams begin to listen only when they are asked for an
//   item. So the first input is asked for before any `await`. The others wait, under the source's own back pressure.
// - [inputs-are-released] However the call ends, a source that was not read to its end is closed, and its later errors are dropped.

import { EventEmitter } from 'node:events'
import { ReadStream } from 'node:fs'
import type { Interface } from 'node:readline'
import { Readable } from 'node:stream'

export type Inputs = Iterable<unknown> | AsyncIterable<unknown>

type Step = IteratorResult<unknown>

export interface HeldInputs {
  /** The inputs, for one loop, which also gets all errors of the source. */
  readonly items: Inputs
  /** [inputs-are-released]. The loop over `items` must not go on afterwards. */
  release(): void
}

const ignore = (): void => {}

/** A string is iterable too, but nobody means its characters. */
export const areInputs = (value: unknown): value is Inputs =>
  typeof value === 'object' && value !== null && (Symbol.iterator in value || Symbol.asyncIterator in value)

/** [inputs-are-held-at-once]. Never throws, and passes on unchanged what {@link areInputs} refuses. */
export function hold(inputs: Inputs): HeldInputs {
  if (Array.isArray(inputs)) return { items: inputs.slice(), release: ignore } // The app may fill its array anew.
  if (!areInputs(inputs)) return { items: inputs, release: ignore }
  if (Symbol.asyncIterator in inputs) return holdLive(inputs)
  // Nothing synchronous runs by itself. But an iterator, unlike a collection, may have something open, such as a query.
  const close = (): unknown => 'next' in inputs && (inputs as unknown as Iterator<unknown>).return?.()
  return { items: inputs, release: () => void Promise.try(close).catch(ignore) }
}

function holdLive(source: AsyncIterable<unknown>): HeldInputs {
  let iterator: AsyncIterator<unknown> | undefined
  let isOpen = true
  let first: Promise<Step> | undefined = Promise.try(() => {
    iterator = iteratorOf(source)
    return iterator.next()
  })
  first.catch(ignore) // The loop gets the error, if there ever is a loop.

  async function next(): Promise<Step> {
    const asked = first ?? iterator!.next()
    first = undefined
    const step = await asked
    if (step.done) isOpen = false
    return step
  }

  async function close(): Promise<Step> {
    if (isOpen) {
      isOpen = false
      await Promise.allSettled([Promise.try(() => iterator?.return?.()), Promise.try(closeEmitter, source)])
    }
    return { done: true, value: undefined }
  }

  return { items: { [Symbol.asyncIterator]: () => ({ next, return: close }) }, release: () => void close() }
}

/** The iterator of a web stream would cancel it only after the next chunk, which may never come. A reader cancels at once. */
function iteratorOf(source: AsyncIterable<unknown>): AsyncIterator<unknown> {
  if (!(source instanceof ReadableStream)) return source[Symbol.asyncIterator]()
  const reader = source.getReader()
  return {
    next: () => reader.read() as Promise<Step>,
    return: () => reader.cancel().then(() => ({ done: true, value: undefined })),
  }
}

/** Closes what the iterators of Node.js leave open: a stream until its next chunk, and readline for good. */
function closeEmitter(source: object): void {
  if (source instanceof Readable) {
    // The iterator of a server's request spares the socket, which the app needs for its answer.
    if (!Reflect.get(source, 'method')) source.destroy()
  } else if (isReadline(source)) {
    const { input } = source
    input.on('error', ignore)
    source.on('error', ignore).close()
    // A file is open only for its lines. Standard input or a socket may have further uses.
    if (input instanceof ReadStream && Reflect.get(input, 'autoClose')) input.destroy()
  }
}

/** Node.js exports no class that the interfaces of readline, of its promises and of `FileHandle.readLines` share. */
const isReadline = (source: object): source is Interface & { readonly input: Readable } =>
  source instanceof EventEmitter && 'getPrompt' in source && 'input' in source
