// The only changes to the programs: constants that a run of a few minutes and megabytes would never reach. A
// seed chooses whether they are small, so that segments fill up and are compacted, and the stream is truncated.

import type { SourceEdit } from './os/node/bundle.ts';

export const SMALL_LIMITS = 'SIMULATION_SMALL_LIMITS';

function small(path: string, before: string, real: string, value: number): SourceEdit {
  return [path, before + real, `${before}(process.env.${SMALL_LIMITS} ? ${value} : ${real})`];
}

export const LIMIT_EDITS: readonly SourceEdit[] = [
  small('src/base/core/limits.ts', 'SEGMENT_BYTES_MAX = ', '4 * GIB', 128 * 1024),
  small('src/storage/segments/store-options.ts', 'inlineBytesMax: ', 'INLINE_BYTES_MAX', 2 * 1024),
  small('src/base/core/limits.ts', 'VIEW_ABSENCE_TIMEOUT_MS = ', '10 * 60 * 1000', 20_000),
  small('src/contracts/config/settings/nats.ts', '{ min: ', '1000', 30),
];
