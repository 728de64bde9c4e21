// Small questions about paths.

import { existsSync, statSync } from 'node:fs'
import { dirname, isAbsolute, join, relative, sep } from 'node:path'

export const isFile = (path: string): boolean => existsSync(path) && statSync(path).isFile()

/** A folder is inside of itself. */
export function isInside(folder: string, path: string): boolean {
  const way = relative(folder, path)
  return way.split(sep)[0] !== '..' && !isAbsolute(way)
}

/** The nearest comes first. */
export const foldersAbove = (path: string): string[] =>
  dirname(path) === path ? [] : [dirname(path), ...foldersAbove(dirname(path))]

const isMine = (path: string): boolean => existsSync(path) && statSync(path).uid === (process.getuid?.() ?? 0)

/** Where compiled code is kept: in the nearest node_modules, but not in that of another user, who could put any code there. */
export function cacheFolderFor(file: string): string | undefined {
  const project = foldersAbove(file).find((folder) => isMine(join(folder, 'node_modules')))
  return project && join(project, 'node_modules/.cache/actor-mesh')
}

export const isInstalled = (path: string): boolean => path.split(sep).includes('node_modules')
