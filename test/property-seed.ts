// Property tests get the same values in every run, like the simulator, so that each failure can be repeated.
// `PROPERTY_SEED=7 npm test` tries others.

import * as fc from 'fast-check'

fc.configureGlobal({ seed: Number(process.env['PROPERTY_SEED'] ?? 1) })
