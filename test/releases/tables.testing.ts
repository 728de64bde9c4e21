// Compares the registry's tables of two releases.

/** Texts for people, and what only the present release reads. */
const ASIDE = new Set(['detail', 'trials', 'access', 'usedFeatures'])

/** An encoded table, without what releases may compute differently. */
export const comparable = (encoded: unknown): unknown =>
  JSON.parse(
    JSON.stringify(encoded, (key, value) =>
      ASIDE.has(key) || (key === 'version' && value === 0) ? undefined : value,
    ),
  )
