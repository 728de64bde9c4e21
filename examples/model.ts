// The work of immortal-actor.ts and worker-controller.ts: a small neural network learns the sine from random samples.
// Nothing here knows of the mesh. Each batch follows from its number, so equal runs give equal weights, bit for bit.

const NEURONS = 16
const BATCH_SIZE = 1000
const LEARNING_RATE = 0.002

/** Three weights for each hidden neuron, which adds `height * tanh(slope * x + bias)` to the prediction. */
export function initialWeights(): Float64Array {
  return Float64Array.from({ length: 3 * NEURONS }, randomNumbers(0))
}

/** One step of stochastic gradient descent for each sample of that batch. Changes `weights`. */
export function learn(weights: Float64Array, batch: number): void {
  for (const x of samples(batch)) {
    const correction = LEARNING_RATE * (Math.sin(x) - predict(weights, x))
    for (let i = 0; i < weights.length; i += 3) {
      const activation = Math.tanh(weights[i]! * x + weights[i + 1]!)
      const inner = correction * weights[i + 2]! * (1 - activation ** 2)
      weights[i]! += inner * x
      weights[i + 1]! += inner
      weights[i + 2]! += correction * activation
    }
  }
}

/** The mean squared error on samples that no training uses. */
export function lossOf(weights: Float64Array): number {
  return samples(-1).reduce((sum, x) => sum + (Math.sin(x) - predict(weights, x)) ** 2, 0) / BATCH_SIZE
}

function predict(weights: Float64Array, x: number): number {
  let sum = 0
  for (let i = 0; i < weights.length; i += 3)
    sum += weights[i + 2]! * Math.tanh(weights[i]! * x + weights[i + 1]!)
  return sum
}

function samples(batch: number): number[] {
  const random = randomNumbers(batch)
  return Array.from({ length: BATCH_SIZE }, () => Math.PI * random())
}

/** A linear congruential generator of numbers from -1 to 1. */
function randomNumbers(seed: number): () => number {
  let state = seed
  return () => {
    state = (Math.imul(state, 1664525) + 1013904223) | 0
    return state / 2 ** 31
  }
}
