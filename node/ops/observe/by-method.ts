// Values by the type of an actor and its method. Every call looks one up, so no key is put together for that.

/** Callers can name methods that no class has, so the table needs a limit. */
const MAX_METHODS = 1000

export class ByMethod<Value> {
  readonly values: Value[] = []
  readonly #types = new Map<string, Map<string, Value>>()
  readonly #make: (type: string, method: string) => Value
  /** Caches the last look-up, because its cost matters most where one method is called in a loop. */
  #lastType: string | undefined
  #lastMethod: string | undefined
  #last: Value | undefined

  constructor(make: (type: string, method: string) => Value) {
    this.#make = make
  }

  /** Makes the value if it is missing. Undefined if the table is full. */
  at(type: string, method: string): Value | undefined {
    if (type !== this.#lastType || method !== this.#lastMethod) {
      this.#last = this.#find(type, method)
      this.#lastType = type
      this.#lastMethod = method
    }
    return this.#last
  }

  #find(type: string, method: string): Value | undefined {
    const methods = this.#types.get(type)
    const known = methods?.get(method)
    if (known !== undefined || this.values.length >= MAX_METHODS) return known
    const value = this.#make(type, method)
    this.#types.set(type, (methods ?? new Map()).set(method, value))
    this.values.push(value)
    return value
  }
}
