// Reads a text file of an app.

import fs from 'node:fs'
import { NotText, textOf } from '../../checkpoint/text.ts'
import { MeshError } from '../api/errors.ts'

/** Throws BAD_INPUT if the file is no text, and the errors of the file system. */
export function readText(file: string): string {
  try {
    return textOf(fs.readFileSync(file))
  } catch (error) {
    throw error instanceof NotText ? new MeshError('BAD_INPUT', `${file}, ${error.message}`) : error
  }
}
