// Tells a copy that an operator has deleted from one that this peer has never had. Each copy in `page-parts` has an empty file
// of the same name and expiry in `page-receipts`.
//
// - [receipt-follows-its-copy] A receipt is written after its copy, and removed before it. So only a deletion from outside
//   leaves a receipt alone.

import { mkdir, readdir, rm, stat, utimes, writeFile } from 'node:fs/promises'
import { join } from 'node:path'

const expiryOf = (path: string): Promise<number | undefined> =>
  stat(path).then(
    ({ mtimeMs }) => mtimeMs,
    () => undefined,
  )
const filesIn = (folder: string): Promise<string[]> => readdir(folder).catch(() => [])

/** The receipts of one data directory. Each `file` is a name in `page-parts`. */
export class PageReceipts {
  readonly #copies: string
  readonly #folder: string

  constructor(dataDir: string, copies: string) {
    this.#copies = copies
    this.#folder = join(dataDir, 'page-receipts')
  }

  async write(file: string, expiresAt: Date): Promise<void> {
    await mkdir(this.#folder, { mode: 0o700, recursive: true })
    await writeFile(join(this.#folder, file), '')
    await utimes(join(this.#folder, file), new Date(), expiresAt)
  }

  remove(file: string): Promise<void> {
    return rm(join(this.#folder, file), { force: true })
  }

  /** Looks for the copy twice, because another process may store or sweep it meanwhile. */
  async isAlone(file: string): Promise<boolean> {
    const lacksCopy = async () => (await expiryOf(join(this.#copies, file))) === undefined
    return (await lacksCopy()) && (await this.#isValid(file)) && lacksCopy()
  }

  async alone(): Promise<string[]> {
    const [receipts, copies] = await Promise.all([filesIn(this.#folder), filesIn(this.#copies)])
    const files = []
    for (const file of new Set(receipts).difference(new Set(copies)))
      if (await this.isAlone(file)) files.push(file)
    return files
  }

  async sweep(): Promise<void> {
    for (const file of await filesIn(this.#folder)) if (!(await this.#isValid(file))) await this.remove(file)
  }

  async #isValid(file: string): Promise<boolean> {
    return ((await expiryOf(join(this.#folder, file))) ?? 0) > Date.now()
  }
}
