// The step between two checkpoints, for the mesh and for its floor.

/** Changes every weight, to values that do not compress. */
export function randomize(weights: Float64Array): void {
  for (let i = 0; i < weights.length; i++) weights[i] = Math.random()
}
