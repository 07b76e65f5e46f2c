// fast-check with a fixed seed, so that a commit gives the same result in every run. `make test-all` sets
// FUZZ_SEED to a new one, and prints it.

import fc from 'fast-check';

fc.configureGlobal({ seed: Number(process.env['FUZZ_SEED'] || 1) });

export default fc;
