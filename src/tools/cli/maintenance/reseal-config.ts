// Brings the sealed copies of the configuration up to date for `s3d rotate-key`. The node does that too, but
// only after a disk has been converted to the new key.

import { stat } from 'node:fs/promises';
import { join } from 'node:path';
import { PRIVATE_MODE, replaceFile } from '../../../base/platform/atomic-file.ts';
import { pathExists } from '../../../base/platform/if-exists.ts';
import { systemRandom } from '../../../base/platform/random.ts';
import { configOriginOf } from '../../../cluster/enrollment/config-snapshot.ts';
import { ConfigSeal, SEALED_FILE } from '../../../cluster/disks/sealed-config/sealed-format.ts';
import type { KeyedNode } from './replace-keys.ts';

/** Replaces only the copies that exist, because the node decides which disks have one. */
export async function resealConfig({ settings, keys, present }: KeyedNode): Promise<void> {
  const copies = present.map(({ path }) => join(path, SEALED_FILE)).filter((path) => pathExists(path));
  if (copies.length === 0) return;
  const origin = await configOriginOf(settings, keys);
  if (typeof origin === 'string') return;
  const { secret, files } = await origin.read();
  const sealed = await new ConfigSeal(secret).seal(files, systemRandom);
  for (const path of copies) await replaceFile(path, sealed, PRIVATE_MODE, await stat(path));
}
