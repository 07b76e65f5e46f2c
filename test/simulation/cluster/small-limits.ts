// The constants that a run of a few minutes and megabytes would never reach, and that a seed may therefore
// change: so that segments fill up and are compacted, the stream is truncated, and the clients fill the disks.

import type { SeededChance } from '../../support/seeded-chance.ts';
import type { SourceEdit } from './os/node/bundle.ts';

/** A small disk stands for one that is this many times larger. The fixed reserves shrink with it. */
export const DISK_SCALE = 32;
const FACTOR = `(process.env.SMALL_DISKS ? ${1 / DISK_SCALE} : 1)`;

/** Each is an environment variable of the programs. */
export type LimitChange = 'SMALL_LIMITS' | 'SMALL_SEGMENTS' | 'SMALL_DISKS' | 'RELEASED_SEGMENTS';

export function drawLimitChanges(
  chance: SeededChance,
  { hasSmallLimits, hasSmallDisks }: Readonly<Record<'hasSmallLimits' | 'hasSmallDisks', boolean>>,
): LimitChange[] {
  const drawn: Record<LimitChange, boolean> = {
    SMALL_LIMITS: hasSmallLimits,
    SMALL_SEGMENTS: hasSmallLimits && !hasSmallDisks,
    SMALL_DISKS: hasSmallDisks,
    // Releases up to 0.5.0 wrote segments of 4 GiB, so that one of them could fill a disk.
    RELEASED_SEGMENTS: hasSmallDisks && chance.chance(0.4),
  };
  return (Object.keys(drawn) as LimitChange[]).filter((name) => drawn[name]);
}

/** Puts a condition between `before` and the expression that follows it. */
function change(name: LimitChange, path: string, before: string, value: number): SourceEdit {
  return [`src/${path}`, before, `${before}process.env.${name} ? ${value} : `];
}

function scale(path: string, constant: string): SourceEdit {
  const before = `const ${constant} = `;
  return [`src/${path}`, before, `${before}${FACTOR} * `];
}

export const LIMIT_EDITS: readonly SourceEdit[] = [
  change('SMALL_SEGMENTS', 'base/core/limits.ts', 'SEGMENT_BYTES_MAX = ', 128 * 1024),
  change('SMALL_LIMITS', 'storage/segments/store-options.ts', 'inlineBytesMax: ', 2 * 1024),
  change('SMALL_LIMITS', 'base/core/limits.ts', 'VIEW_ABSENCE_TIMEOUT_MS = ', 20_000),
  ['src/contracts/config/settings/nats.ts', '{ min: 1000', '{ min: 30'],
  change('RELEASED_SEGMENTS', 'storage/segments/store-options.ts', 'SEGMENTS_PER_DISK = ', 1),
  // What a start writes does not shrink as much as the disk.
  change('SMALL_DISKS', 'storage/data-directory/startup-space.ts', 'STARTUP_SPACE_BYTES_MIN = ', 64 * 1024),
  scale('base/core/limits.ts', 'VIEW_RESERVE_BYTES'),
  scale('base/platform/space-account.ts', 'WORKING_ROOM_BYTES'),
  scale('metadata/view/view-file.ts', 'KEPT_RESERVE_BYTES'),
  [
    'src/storage/data-directory/space-reserve.ts',
    "import { MIB } from '../../base/core/limits.ts';",
    `const MIB = ${FACTOR} * 2 ** 20;`,
  ],
];
