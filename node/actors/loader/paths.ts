// Small questions about paths.

import { existsSync, statSync } from 'node:fs'
import { dirname, isAbsolute, relative, sep } from 'node:path'

export const isFile = (path: string): boolean => existsSync(path) && statSync(path).isFile()

/** A folder is inside of itself. */
export function isInside(folder: string, path: string): boolean {
  const way = relative(folder, path)
  return way.split(sep)[0] !== '..' && !isAbsolute(way)
}

/** The nearest comes first. */
export const foldersAbove = (path: string): string[] =>
  dirname(path) === path ? [] : [dirname(path), ...foldersAbove(dirname(path))]

export const isInstalled = (path: string): boolean => path.split(sep).includes('node_modules')
