// The parts of hypercore 11.37 and corestore 7.12 that this project calls. Both are CommonJS, without types. Some parts
// are not public. So the versions are pinned, and hypercore-store.slow.test.ts fails if these parts change.

declare module 'hypercore' {
  import type { Batch, TreeNode } from 'hypercore/lib/merkle-tree.js'

  /** One read of rocksdb, which begins with `tryFlush`. */
  interface CoreReader {
    getTreeNode(index: number): Promise<TreeNode | null>
    getAuth(): Promise<unknown>
    getSessions(): Promise<unknown>
    getBlock(index: number): Promise<Buffer | null>
    tryFlush(): void
  }
  interface CoreWriter {
    putBlock(index: number, block: Buffer): void
    putTreeNode(node: TreeNode): void
    /** `page` has one bit for each stored block, lowest first. */
    putBitfieldPage(index: number, page: Buffer): void
    setHead(head: {
      readonly fork: number
      readonly length: number
      readonly rootHash: Buffer
      readonly signature: Buffer
    }): void
    setHints(hints: { readonly contiguousLength: number }): void
    deleteHead(): void
    deleteBlockRange(start: number, end: number): void
    deleteTreeNodeRange(start: number, end: number): void
    deleteBitfieldPageRange(start: number, end: number): void
    flush(): Promise<boolean>
  }
  /** The place of one core in the store. */
  interface CorePointer {
    readonly corePointer: number
    readonly dataPointer: number
  }
  interface CoreStorage {
    readonly core: CorePointer
    read(): CoreReader
    write(): CoreWriter
  }
  interface SessionState {
    readonly length: number
    readonly byteLength: number
    readonly fork: number
    readonly roots: readonly TreeNode[]
    readonly signature: Buffer | null
    readonly storage: CoreStorage
    createTreeBatch(): Batch
  }
  interface RocksDB {
    readonly path: string
    currentWalFile(): Promise<{ readonly number: number }>
  }
  /** One rocksdb with many cores, and the lock on its directory. */
  interface StoreStorage {
    readonly rocks: RocksDB
    readonly db: { flush(): Promise<void> }
    readonly deviceFile: { ready(): Promise<void>; close(): Promise<void> } | null
    hasCore(discoveryKey: Buffer): Promise<boolean>
    getAuth(discoveryKey: Buffer): Promise<{ readonly keyPair: unknown } | null>
    deleteCore(pointer: CorePointer): Promise<void>
    createDiscoveryKeyStream(): AsyncIterable<Buffer>
    compact(options: object): Promise<void>
    ready(): Promise<void>
    close(): Promise<void>
  }
  interface KeyPair {
    readonly publicKey: Buffer
    readonly secretKey: Buffer
  }
  interface Manifest {
    readonly version: number
    readonly signers: readonly { readonly publicKey: Buffer }[]
  }
  interface Core {
    readonly state: SessionState
    close(): Promise<void>
  }
  class Hypercore {
    static key(manifest: Manifest): Buffer
    static discoveryKey(key: Buffer): Buffer
    static defaultStorage(directory: string, options: Readonly<Record<string, unknown>>): StoreStorage
    /** Shared by all sessions of one log. Stays open for some seconds after the last one is closed. */
    readonly core: Core
    readonly key: Buffer
    readonly manifest: Manifest | null
    readonly length: number
    readonly contiguousLength: number
    ready(): Promise<void>
    /** `signature` is that of the tree after all these blocks. Throws INVALID_SIGNATURE and stores nothing if it is wrong. */
    append(
      blocks: Buffer | readonly Buffer[],
      by: { readonly keyPair: KeyPair } | { readonly signature: Buffer },
    ): Promise<{ length: number }>
    /** True if the block is stored, as far as the core has read. */
    has(index: number): Promise<boolean>
    close(): Promise<void>
  }

  export type { KeyPair, Manifest, SessionState, StoreStorage }
  // biome-ignore lint/style/noDefaultExport: what the package exports.
  export { Hypercore as default }
}

declare module 'corestore' {
  import type { default as Hypercore, Manifest, StoreStorage } from 'hypercore'

  class Corestore {
    constructor(storage: StoreStorage, options?: { readonly suspend?: boolean })
    readonly storage: StoreStorage
    ready(): Promise<void>
    get(options: {
      readonly key: Buffer
      readonly manifest?: Manifest
      readonly createIfMissing?: boolean
      readonly active: boolean
    }): Hypercore
    close(): Promise<void>
  }

  // biome-ignore lint/style/noDefaultExport: what the package exports.
  export { Corestore as default }
}

declare module 'fd-lock' {
  /** The lock that corestore uses. It owns the file descriptor. */
  class FDLock {
    constructor(fd: number, options?: { readonly wait: boolean })
    /** Without `wait`, rejects if the file is locked, also by this process. */
    ready(): Promise<void>
    close(): Promise<void>
  }

  // biome-ignore lint/style/noDefaultExport: what the package exports.
  export { FDLock as default }
}

declare module 'hypercore/lib/bitfield.js' {
  const Bitfield: { readonly BITS_PER_PAGE: number; readonly BYTES_PER_PAGE: number }

  // biome-ignore lint/style/noDefaultExport: what the package exports.
  export { Bitfield as default }
}

declare module 'hypercore/lib/merkle-tree.js' {
  import type { SessionState } from 'hypercore'

  interface TreeNode {
    readonly index: number
    readonly size: number
    readonly hash: Buffer
  }
  interface Batch {
    readonly roots: readonly TreeNode[]
    readonly length: number
    append(block: Buffer): void
    hash(): Buffer
  }
  class MerkleTreeBatch implements Batch {
    /** Reads only these fields of a session; `append` and `hash` never touch the storage. */
    constructor(session: {
      readonly fork: number
      readonly roots: readonly TreeNode[]
      readonly length: number
      readonly byteLength: number
      readonly signature: null
      readonly prologue: null
      readonly storage: null
    })
    readonly roots: readonly TreeNode[]
    readonly length: number
    readonly byteLength: number
    /** The nodes that `append` has made. */
    readonly nodes: readonly TreeNode[]
    append(block: Buffer): void
    hash(): Buffer
  }
  const MerkleTree: {
    getRoots(state: SessionState, length: number): Promise<TreeNode[]>
  }

  export { type Batch, MerkleTree, MerkleTreeBatch, type TreeNode }
}

declare module 'hypercore/lib/verifier.js' {
  import type { KeyPair, Manifest } from 'hypercore'
  import type { Batch } from 'hypercore/lib/merkle-tree.js'

  class Verifier {
    static fromManifest(manifest: Manifest): Verifier
    sign(batch: Batch, keyPair: KeyPair): Buffer
    verify(batch: Batch, signature: Buffer): boolean
  }

  // biome-ignore lint/style/noDefaultExport: what the package exports.
  export { Verifier as default }
}
