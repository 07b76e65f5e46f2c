// Decides what happens to a part of MinIO's setup that the container does not adopt: the log names it, or the
// start is refused.
//
// Invariants:
//   1. A store that this release has set up does not start without a protection that its setup asks for.
//   2. A store that an earlier release has set up starts as it did, and adopts nothing more.

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { PUBLIC_MODE, replaceFile } from '../../../base/platform/atomic-file.ts';
import { NODE_FILES } from '../../../cluster/enrollment/installed-node.ts';
import { misuse } from '../command.ts';
import { isNewVolume, type Volume } from './volume-location.ts';

const PAGE = 'docs/reference/minio.md#minios-setup-in-a-container';

export interface Leftover {
  /** The name of a variable or a path. Never a value, which may be a secret. */
  readonly what: string;
  readonly remedy: string;
  /** Ignoring it would widen access, drop a protection, or lock clients out. */
  readonly isEssential: boolean;
}

export function isStrictVolume(volume: Pick<Volume, 'configDirectory'>): boolean {
  return isNewVolume(volume) || existsSync(join(volume.configDirectory, NODE_FILES.strictSetup));
}

/** Call it before the setup finishes, so that an interrupted first start repeats it. */
export function markStrict({ configDirectory }: Volume): Promise<void> {
  return replaceFile(join(configDirectory, NODE_FILES.strictSetup), '', PUBLIC_MODE);
}

/** Returns a notice for each leftover. Throws `invalid-config` with all that a strict store cannot ignore. */
export function settleLeftovers(leftovers: readonly Leftover[], isStrict: boolean): readonly string[] {
  const essential = leftovers.filter(({ isEssential }) => isEssential);
  if (isStrict && essential.length > 0) {
    const lines = [...new Set(essential.map(({ remedy }) => remedy))].map((remedy) => {
      const names = essential.filter((one) => one.remedy === remedy).map(({ what }) => what);
      return `${names.join(', ')}: ${remedy}`;
    });
    throw misuse(
      `this store would run without a part of MinIO's setup. ${lines.join('. ')}. Then remove what is named here, and start again: see ${PAGE}.`,
    );
  }
  return leftovers.map(({ what, remedy, isEssential }) =>
    isEssential
      ? `${what} has no effect, and a new store would refuse it: ${remedy}`
      : `${what} has no effect on this store: ${remedy}`,
  );
}
