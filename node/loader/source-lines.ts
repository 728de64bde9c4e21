// Next.js has Node.js write stack traces without source maps, and applies those only to what it prints itself.

import modules from 'node:module'

/** A place in compiled code. The adapters load an app's files with this query, which a mapped place no longer has. */
const COMPILED_PLACE = /(file:\S{1,1000})(\?v=\d+):(\d+):(\d+)/g

/** A stack trace with the lines of the app's sources, for people to read. */
export const withSourceLines = (trace: string): string =>
  trace.replace(COMPILED_PLACE, (place, file, query, line, column) => {
    const origin = modules.findSourceMap(file + query)?.findOrigin(Number(line), Number(column)) ?? {}
    return 'lineNumber' in origin && 'columnNumber' in origin
      ? `${file}:${origin.lineNumber}:${origin.columnNumber}`
      : place
  })
