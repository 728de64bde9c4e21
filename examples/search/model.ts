// Turns a text into 384 numbers, which are close for texts of a similar meaning. This file knows nothing of the mesh.

import type { FeatureExtractionPipeline } from '@huggingface/transformers'

export const MODEL = 'Xenova/all-MiniLM-L6-v2'

let model: Promise<FeatureExtractionPipeline> | undefined

/** The first call on a machine downloads 90 MB from the Hugging Face Hub into node_modules. */
async function load(): Promise<FeatureExtractionPipeline> {
  // onnxruntime reports to Microsoft, unless this variable is set before its library starts.
  process.env['ORT_DISABLE_TELEMETRY'] = '1'
  // Peers import this file too, but only their workers need the native library.
  const { pipeline } = await import('@huggingface/transformers')
  // By default, each worker would start a thread for every core.
  return pipeline('feature-extraction', MODEL, { dtype: 'fp32', session_options: { intraOpNumThreads: 1 } })
}

/** The vector has the length 1. Texts go one by one, because the padding of a batch could change their last bits. */
export async function embed(text: string): Promise<Float32Array> {
  model ??= load().catch((cause: Error) => {
    model = undefined
    throw new Error(`cannot load ${MODEL}, whose first use needs huggingface.co: ${cause.message}`, { cause })
  })
  const { data } = await (await model)(text, { pooling: 'mean', normalize: true })
  return data as Float32Array
}
