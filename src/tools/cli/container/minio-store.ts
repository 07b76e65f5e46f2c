// Makes a store behave as the users of MinIO expect, if it is set up with MinIO's command: lenient settings,
// and a bucket for each empty directory on the volume.
//
// Invariant: a volume that was set up in another way, or by an earlier release, does not change.

import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { isBucketName } from '../../../base/core/bucket-name.ts';
import { ifExists } from '../../../base/platform/if-exists.ts';
import { NODE_FILES } from '../../../cluster/enrollment/installed-node.ts';
import { NODE_DIRECTORY } from '../../../storage/data-directory/data-directory.ts';
import { ConfigDocument } from '../../../contracts/config/config-document.ts';
import { isNewVolume, type Volume } from './volume-location.ts';

/** `none` also stands for a store that runs with MinIO's command, but was not set up with it. */
export type MinioStore = 'new' | 'existing' | 'none';

/** Only `writeMinioDefaults` adds this key to the file, so it tells how the store was set up. */
const ORIGINS = 'default_cors_origins';

export function minioStoreOn(volume: Volume): MinioStore {
  if (!volume.hasMinioCommand) return 'none';
  if (isNewVolume(volume)) return 'new';
  const document = new ConfigDocument(join(volume.configDirectory, NODE_FILES.config));
  return ORIGINS in document.table('s3') ? 'existing' : 'none';
}

/** MinIO checks the region of a signature only if a region is set. */
export function writeMinioDefaults(document: ConfigDocument, hasRegion: boolean): void {
  Object.assign(document.table('s3'), {
    any_region: !hasRegion,
    [ORIGINS]: ['*'],
    ignore_canned_acls: true,
    minio_dialect: true,
  });
}

/** The directories that `mkdir` has made for buckets. They stay, because one may be a mount point. */
export async function bucketDirectoriesOf({ path, configDirectory }: Volume): Promise<readonly string[]> {
  const names: string[] = [];
  // `checkVolume` explains why a volume cannot be read.
  for (const name of (await ifExists(readdir(path), ['EACCES', 'ENOTDIR'])) ?? []) {
    const isOfNode = NODE_DIRECTORY.test(name) || join(path, name) === configDirectory;
    if (isBucketName(name) && !isOfNode && (await holdsOnlyDirectories(join(path, name)))) names.push(name);
  }
  return names;
}

async function holdsOnlyDirectories(path: string): Promise<boolean> {
  const entries = await ifExists(readdir(path, { withFileTypes: true }), ['EACCES', 'ENOTDIR']);
  if (entries === undefined || entries.some((entry) => !entry.isDirectory())) return false;
  for (const { name } of entries) if (!(await holdsOnlyDirectories(join(path, name)))) return false;
  return true;
}
