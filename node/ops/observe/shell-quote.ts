// For commands in advice, which people paste into a shell.

export function quote(text: string): string {
  if (/^[\w./:@-]+$/.test(text)) return text
  // cmd.exe knows only double quotes, and no path on Windows has one.
  return process.platform === 'win32' ? `"${text}"` : `'${text.replaceAll("'", `'\\''`)}'`
}
