// For examples that are both a module of actors, which peers import, and a program.

import { fileURLToPath } from 'node:url'

/** True if that module is the program itself, and was not imported. */
export const isProgram = (moduleUrl: string): boolean => process.argv[1] === fileURLToPath(moduleUrl)

export const print = (line: string): void => void process.stdout.write(`${line}\n`)
