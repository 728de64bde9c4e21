// The values of watches. They never change, so one value can share its unchanged parts with the next.

import { createHash } from 'node:crypto'
import { encode } from '../../../checkpoint/records/codec.ts'
import { frozen } from '../../../checkpoint/records/frozen.ts'
import { decodePatch } from '../../../checkpoint/records/large-value.ts'
import { type Patch, patched, VALUE } from '../../../checkpoint/records/patches.ts'
import type { MakeRef } from '../../../checkpoint/records/reference.ts'
import { difference } from '../../kernel/draft/diff.ts'

/** Lets host and watcher find out whether they have the same value, without sending it. */
export const digestOfValue = (value: unknown): string =>
  createHash('sha256').update(encode(value)).digest('base64')

/** Leaves `before` as it is. Throws if the patch does not fit. */
export const withPatch = (before: unknown, patch: Uint8Array, makeRef: MakeRef): unknown =>
  patched(before, decodePatch(patch, makeRef) as Patch, new WeakSet())

/** Applies an encoded patch for the app. Even a whole value shares its unchanged parts with `before`. Throws on a misfit. */
export const nextValue = (before: unknown, bytes: Uint8Array, makeRef: MakeRef): unknown =>
  followingValue(before, decodePatch(bytes, makeRef) as Patch)

/** Like {@link nextValue}, for a decoded patch. */
export function followingValue(before: unknown, sent: Patch): unknown {
  const patch = sent[0] === VALUE ? difference(before, sent[1]) : sent
  return patch === undefined ? before : frozen(patched(before, patch, new WeakSet()))
}
