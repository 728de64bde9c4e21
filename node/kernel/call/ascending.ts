// Open numbers in a linked list. A Set would rebuild its table all the time, and finds its first item only behind all
// those that were deleted since.

export interface Place {
  readonly n: number
  /** When it was added, if that matters. */
  readonly at: number
  lower: Place | undefined
  higher: Place | undefined
}

export class Ascending {
  #first: Place | undefined
  #last: Place | undefined

  get first(): Place | undefined {
    return this.#first
  }
  get lowest(): number | undefined {
    return this.#first?.n
  }

  /** The number is higher than all before. */
  add(n: number, at = 0): Place {
    const place: Place = { n, at, lower: this.#last, higher: undefined }
    if (this.#last === undefined) this.#first = place
    else this.#last.higher = place
    this.#last = place
    return place
  }

  remove(place: Place): void {
    const { lower, higher } = place
    if (lower === undefined) this.#first = higher
    else lower.higher = higher
    if (higher === undefined) this.#last = lower
    else higher.lower = lower
    // Otherwise a removed place in V8's old generation would keep all later ones alive.
    place.lower = undefined
    place.higher = undefined
  }
}
