// One number stands for the form of all that is stored: data directories, archives and backup files, with the blocks in
// their logs. A release reads only its own format, and translates nothing (ADR 0026).
//
// - [other-format-stays-untouched] The format is checked before anything is written, repaired or decrypted. Otherwise the
//   data of another release would pass for damaged, and be set aside or written over.

/** Raise it with each change that makes one release misread what another has stored. It is stored as one digit. */
export const FORMAT = 6

export const FORMAT_OF_0_4 = 3

/** Another release has written the data. The message is a clause about it, and `advice` a sentence without its full stop. */
export class OtherFormat extends Error {
  override name = 'OtherFormat'
  readonly advice: string

  constructor(what: 'directory' | 'archive' | 'backup', format: number) {
    super(`it was written by ${writerOf(format)}, whose format this release cannot read`)
    this.advice = format > FORMAT ? 'Use that release' : wayOver(what)
  }
}

function writerOf(format: number): string {
  if (format === FORMAT_OF_0_4) return 'actor-mesh 0.4'
  return `${format > FORMAT ? 'a newer' : 'an older'} release of actor-mesh`
}

function wayOver(what: 'directory' | 'archive' | 'backup'): string {
  const first = what === 'directory' ? 'start the peer' : 'restore it and start a peer'
  const fresh =
    what === 'archive' ? 'a new data directory and another archive address' : 'a new data directory'
  return `To bring the actors over, ${first} with that release, and run its "mesh export" for each type. Then start this release with ${fresh}, and run "mesh import". docs/operating/upgrades.md says what that carries`
}
