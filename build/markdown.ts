// What the generated pages of the reference have in common.

export const code = (text: string): string => `\`${text}\``

/** A row's first cell names its subject, and its last cell explains it. Throws if an explanation is missing. */
export function table(head: readonly string[], rows: readonly (readonly string[])[]): string {
  const unexplained = rows.filter((cells) => !cells.at(-1)).map(([subject]) => subject)
  if (unexplained.length > 0) throw new Error(`the reference has no text for ${unexplained.join(', ')}`)
  const cell = (text: string): string => text.replace(/\s*\n\s*/g, ' ').replaceAll('|', '\\|')
  return [head, head.map(() => '---'), ...rows]
    .map((cells) => `| ${cells.map(cell).join(' | ')} |`)
    .join('\n')
}

/** Makes links of the paths by which docstrings name pages for users. */
export const withLinks = (docstring: string): string =>
  docstring.replace(/\bdocs\/((?:guide|operating|reference)\/([\w-]+\.md))/g, '[$2](../$1)')

export const page = (blocks: readonly string[]): string => `${blocks.join('\n\n')}\n`
