// References to actors as values. A stored reference only says which actor it means. The reader makes it usable again,
// so everybody who decodes passes a function for that.

/** The actor that is meant, and the encoded arguments of its constructor, in case the first call comes through this reference. */
export interface Referent {
  readonly type: string
  readonly name: string
  readonly init: Uint8Array
}

export type MakeRef = (referent: Referent) => unknown

export const REFERENT = Symbol('referent')
const INSPECT = Symbol.for('nodejs.util.inspect.custom')

/** All references are instances of this class, so that the codec and drafts treat each as one value. */
export class Reference {
  readonly [REFERENT]!: Referent

  constructor(referent: Referent) {
    Object.defineProperty(this, REFERENT, { value: referent })
    Object.freeze(this)
  }

  [INSPECT](): string {
    return `[actor ${this[REFERENT].type}/${this[REFERENT].name}]`
  }
}
