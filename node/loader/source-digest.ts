// The digest that `importApp` gives an app. In a file of its own, so that reading the digest does not load the loader.

/** A symbol, so that the check of option names ignores it, and yet it survives when the app is spread into options. */
export const SOURCE_DIGEST = Symbol('source digest')

/** Equal for two apps whose own files have the same contents, wherever they lie. Undefined unless `importApp` made the app. */
export const sourceDigestOf = (app: object): string | undefined => Reflect.get(app, SOURCE_DIGEST)
