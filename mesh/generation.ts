// Generations: 0 from the founding on, and one more with each rescue (docs/adr/0009). In a new generation, the terms of
// the registry and the ordinals of journals begin far above all numbers that a lost majority can have used. So
// numbers of two generations are never mistaken for each other, and one comparison tells which is newer.

/** More terms and journals than one generation can have, even at one a second for thirty years. */
const GENERATION_SIZE = 1_000_000_000

/** The generation that a term, or the ordinal of a journal, belongs to. */
export const generationOf = (number: number): number => Math.floor(number / GENERATION_SIZE)

/** The number that people see, which begins at 0 in each generation. */
export const withinGeneration = (number: number): number => number % GENERATION_SIZE

/** The first term, and the first ordinal, of a generation. */
export const firstOf = (generation: number): number => generation * GENERATION_SIZE
