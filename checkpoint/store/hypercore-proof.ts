// A block on its way between two stores: the block, the writer's signature of the tree that ends with it, and the
// roots of the tree before it. That is enough to verify the block against nothing but the key of its log, and costs
// 176 bytes and 38 per root (one per set bit of the block number). hypercore's own code hashes and verifies.
//
// hypercore keeps only the newest signature of a log, but a copy that is behind needs the one of its own next length.
// So every block but the first begins with the signature of the tree before it (the seam): any stretch of a log can be
// proved block by block, and the signature of the last block of a run vouches for all blocks of the run.
//
// On the wire: version 1 byte, public key 32, block number 6, signature 68, number of roots 1, roots (size 6, hash 32) each,
// the block as stored. Integers are big-endian.

import Hypercore, { type KeyPair } from 'hypercore'
import { MerkleTreeBatch, type TreeNode } from 'hypercore/lib/merkle-tree.js'
import Verifier from 'hypercore/lib/verifier.js'
import { assertNotFreed } from '../owned-bytes.ts'
import { isBytes } from '../realms.ts'
import { InvalidProofError } from './errors.ts'
import { MAX_BLOCK_BYTES } from './port.ts'

const VERSION = 1
const KEY_BYTES = 32
const INTEGER_BYTES = 6
const HASH_BYTES = 32
/** hypercore's encoding of one ed25519 signature by the only signer: 1, 0, 64 bytes, 0, 0. */
export const SIGNATURE_BYTES = 68
const ROOT_BYTES = INTEGER_BYTES + HASH_BYTES
const HEADER_BYTES = 1 + KEY_BYTES + INTEGER_BYTES + SIGNATURE_BYTES + 1

export interface Proof {
  readonly publicKey: Buffer
  readonly blockNumber: number
  /** Signature of the tree of `blockNumber` + 1 blocks. */
  readonly signature: Buffer
  /** Roots of the tree of `blockNumber` blocks. */
  readonly roots: readonly TreeNode[]
  /** The block in hypercore's format, which begins with the seam. */
  readonly stored: Buffer
}

/** The end of a log, on which the next block builds. */
export interface TreeHead {
  readonly length: number
  readonly roots: readonly TreeNode[]
  /** Null for an empty log. */
  readonly signature: Buffer | null
}

export interface LogSigner {
  readonly publicKey: Buffer
  readonly verifier: Verifier
}

/** A writer that has its secret key. */
export interface Signer {
  readonly publicKey: Buffer
  sign(tree: MerkleTreeBatch): Buffer
}

export function signerOf(keyPair: KeyPair): Signer {
  const { publicKey } = keyPair
  const verifier = Verifier.fromManifest(manifestOf(publicKey))
  return {
    publicKey,
    sign(tree) {
      const signature = verifier.sign(tree, keyPair)
      if (signature.byteLength !== SIGNATURE_BYTES) throw new Error('hypercore changed its signatures')
      return signature
    },
  }
}

export const manifestOf = (publicKey: Buffer) => ({ version: 1, signers: [{ publicKey }] })
export const seamBytes = (blockNumber: number): number => (blockNumber === 0 ? 0 : SIGNATURE_BYTES)
export const seamOf = (blockNumber: number, stored: Buffer): Buffer =>
  stored.subarray(0, seamBytes(blockNumber))
export const blockOf = (blockNumber: number, stored: Buffer): Buffer =>
  stored.subarray(seamBytes(blockNumber))

export const proofBytes = (blockNumber: number, blockBytes: number): number =>
  HEADER_BYTES + rootPositions(blockNumber).length * ROOT_BYTES + seamBytes(blockNumber) + blockBytes

/** The size of a log with these roots, as hypercore counts it: its blocks with their seams. */
export const byteLengthOf = (roots: Proof['roots']): number => roots.reduce((sum, root) => sum + root.size, 0)

/** Signs the block that follows `before`. `stored` is a view of `proof`, so one copy of the block serves both. */
export function signNext(before: TreeHead, signer: Signer, block: Uint8Array) {
  const { length: blockNumber, roots, signature: seam } = before
  const [proof, stored] = roomForProof(roots, seamBytes(blockNumber) + block.byteLength)
  seam?.copy(stored)
  stored.set(block, seamBytes(blockNumber))
  const tree = treeOf(roots, blockNumber)
  tree.append(stored)
  const signature = signer.sign(tree)
  const head: TreeHead = { length: tree.length, roots: tree.roots, signature }
  withHeader(proof, { publicKey: signer.publicKey, blockNumber, signature, roots })
  return { head, proof, stored }
}

/** Room for a proof, and the part of it where the stored block belongs. */
function roomForProof(roots: Proof['roots'], storedBytes: number): readonly [Buffer, stored: Buffer] {
  const start = HEADER_BYTES + roots.length * ROOT_BYTES
  const bytes = Buffer.allocUnsafe(start + storedBytes)
  return [bytes, bytes.subarray(start)]
}

export function encodeProof(proof: Proof): Buffer {
  const [bytes, stored] = roomForProof(proof.roots, proof.stored.byteLength)
  stored.set(proof.stored)
  return withHeader(bytes, proof)
}

/** Completes a proof in bytes of {@link roomForProof} that have its block already. */
function withHeader(bytes: Buffer, proof: Omit<Proof, 'stored'>): Buffer {
  bytes[0] = VERSION
  proof.publicKey.copy(bytes, 1)
  bytes.writeUIntBE(proof.blockNumber, 1 + KEY_BYTES, INTEGER_BYTES)
  proof.signature.copy(bytes, 1 + KEY_BYTES + INTEGER_BYTES)
  bytes[HEADER_BYTES - 1] = proof.roots.length
  let at = HEADER_BYTES
  for (const root of proof.roots) {
    bytes.writeUIntBE(root.size, at, INTEGER_BYTES)
    root.hash.copy(bytes, at + INTEGER_BYTES)
    at += ROOT_BYTES
  }
  return bytes
}

/** Throws {@link InvalidProofError} for any bytes that are no proof. Returns views of the input, no copies. */
export function decodeProof(input: Uint8Array): Proof {
  if (!isBytes(input)) throw new InvalidProofError('it is not made of bytes')
  const bytes = Buffer.from(input.buffer, input.byteOffset, input.byteLength)
  if (bytes.byteLength < HEADER_BYTES) throw new InvalidProofError('it is too short')
  if (bytes[0] !== VERSION) throw new InvalidProofError('its version is unknown')
  const blockNumber = bytes.readUIntBE(1 + KEY_BYTES, INTEGER_BYTES)
  const signature = bytes.subarray(1 + KEY_BYTES + INTEGER_BYTES, HEADER_BYTES - 1)
  const positions = rootPositions(blockNumber)
  if (bytes[HEADER_BYTES - 1] !== positions.length)
    throw new InvalidProofError('it has a wrong number of roots')
  const start = HEADER_BYTES + positions.length * ROOT_BYTES
  const stored = bytes.subarray(start)
  if (bytes.byteLength < start + seamBytes(blockNumber)) throw new InvalidProofError('it is cut short')
  if (stored.byteLength > seamBytes(blockNumber) + MAX_BLOCK_BYTES)
    throw new InvalidProofError('its block is too large')
  if (!isSingleSignature(signature)) throw new InvalidProofError('its signature is malformed')
  const roots = positions.map((node, i) => readRoot(bytes, HEADER_BYTES + i * ROOT_BYTES, node))
  return { publicKey: bytes.subarray(1, 1 + KEY_BYTES), blockNumber, signature, roots, stored }
}

/**
 * Verifies the blocks of these proofs. Needs only the key of their log. A block needs no signature of its own if the next
 * proof begins with the tree that it ends, so a run costs one verification.
 */
export function verifyProofs(key: Buffer, proofs: readonly Proof[]): void {
  for (const [at, proof] of proofs.entries()) {
    const { roots, blockNumber, stored, signature } = proof
    assertNotFreed(stored) // A freed proof would count as a forged one.
    const tree = treeOf(roots, blockNumber)
    tree.append(stored)
    const next = proofs[at + 1]
    if (next?.blockNumber === blockNumber + 1 && sameRoots(tree.roots, next.roots)) continue
    if (!writerOfProof(key, proof).verifier.verify(tree, signature))
      throw new InvalidProofError('the signature is not of this block')
  }
}

/** Throws {@link InvalidProofError} unless the proof names the writer of that log. */
export function writerOfProof(key: Buffer, proof: Proof): LogSigner {
  const publicKey = Buffer.from(proof.publicKey) // A view would keep the whole proof in memory.
  const manifest = manifestOf(publicKey)
  if (!Hypercore.key(manifest).equals(key)) throw new InvalidProofError("its writer is not the log's")
  return { publicKey, verifier: Verifier.fromManifest(manifest) }
}

/** Verifies a run of proofs that begins at the end of a log. Throws {@link InvalidProofError}. */
export function headAfter(head: TreeHead, writer: LogSigner, run: readonly Proof[]): TreeHead {
  const tree = treeOf(head.roots, head.length)
  let seam = head.signature ?? Buffer.alloc(0)
  for (const { publicKey, roots, blockNumber, stored, signature } of run) {
    assertNotFreed(stored)
    if (!publicKey.equals(writer.publicKey)) throw new InvalidProofError("its writer is not the log's")
    if (!sameRoots(roots, tree.roots)) throw new InvalidProofError('its roots are not those of the log')
    if (!seamOf(blockNumber, stored).equals(seam))
      throw new InvalidProofError('it does not follow the block before')
    tree.append(stored)
    seam = signature
  }
  // The last signature covers the whole run.
  if (!writer.verifier.verify(tree, seam)) throw new InvalidProofError('the signature is not of this block')
  // Copied, because it is a view that would keep a whole frame in memory.
  return { length: tree.length, roots: tree.roots, signature: Buffer.from(seam) }
}

/** The log before that block, as its proof describes it. {@link headAfter} verifies that, too. */
export const headBefore = ({ blockNumber, roots, stored }: Proof): TreeHead => ({
  length: blockNumber,
  roots,
  signature: blockNumber === 0 ? null : seamOf(blockNumber, stored),
})

/** A tree that can grow without any storage. */
export function treeOf(roots: readonly TreeNode[], length: number): MerkleTreeBatch {
  return new MerkleTreeBatch({
    fork: 0,
    roots,
    length,
    byteLength: byteLengthOf(roots),
    signature: null,
    prologue: null,
    storage: null,
  })
}

function sameRoots(a: readonly TreeNode[], b: readonly TreeNode[]): boolean {
  return (
    a.length === b.length &&
    a.every((root, i) => root.index === b[i]?.index && root.size === b[i].size && root.hash.equals(b[i].hash))
  )
}

/** Flat-tree positions of the roots over `length` leaves: one full subtree for each set bit, largest first. */
export function rootPositions(length: number): number[] {
  const positions: number[] = []
  let leaves = 0
  for (let size = 2 ** 47; size >= 1; size /= 2) {
    if (length - leaves < size) continue
    positions.push(2 * leaves + size - 1)
    leaves += size
  }
  return positions
}

function readRoot(bytes: Buffer, at: number, index: number): TreeNode {
  const size = bytes.readUIntBE(at, INTEGER_BYTES)
  return { index, size, hash: bytes.subarray(at + INTEGER_BYTES, at + ROOT_BYTES) }
}

function isSingleSignature(bytes: Buffer): boolean {
  return bytes[0] === 1 && bytes[1] === 0 && bytes[66] === 0 && bytes[67] === 0
}
