// `predastore rm` deletes an object, one version of it, or everything under a prefix.

import type { Store } from '../../../net/client/index.ts';
import type { RequestOf } from '../../../contracts/operations.ts';
import { S3Error, isS3Error, isS3ErrorCode } from '../../../contracts/s3-errors.ts';
import type { RM } from '../declarations/objects.ts';
import type { Input } from '../input.ts';
import { misuse } from '../command.ts';
import { folderOf, pagesOf, versionPagesOf } from './objects.ts';
import { parseLocation, parseObjectLocation, show, type Location } from './location.ts';
import { result } from './output.ts';
import { withStore, type Session } from './store-command.ts';

type Bypass = Pick<RequestOf<'DeleteObjects'>, 'BypassGovernanceRetention'>;

/**
 * What HeadObject answers for a delete marker, and for an SSE-C object without its key. Both can be removed.
 */
const EXISTS_UNREADABLE: ReadonlySet<string> = new Set(['MethodNotAllowed', 'InvalidRequest']);

export function rm(input: Input<typeof RM>): Promise<number> {
  const { recursive = false, versions = false, 'bypass-governance': bypasses = false } = input.flags;
  const bypass: Bypass = bypasses ? { BypassGovernanceRetention: true } : {};
  if (versions && !recursive) throw misuse('--versions goes with -r; --version-id names one');
  const location = (recursive ? parseLocation : parseObjectLocation)(input.args[0], 'object');
  if (!recursive) return withStore(input, (session) => removeOne(session, location, bypass));
  const folder = folderOf(location);
  return withStore(input, async ({ store, output }) => {
    const removed = await (versions
      ? removeVersionsBelow(store, folder, bypass)
      : removeBelow(store, folder));
    const words = `${removed} ${versions ? 'versions' : 'objects'} removed below ${show(folder)}`;
    await result(output, { Removed: removed }, words);
  });
}

async function removeOne(
  { store, output, version }: Session,
  object: Location,
  bypass: Bypass,
): Promise<void> {
  const asked = { Bucket: object.bucket, Key: object.key, ...version };
  // S3 reports success for a missing key too, so check first to catch a typing error.
  await store.headObject(asked).catch((error: unknown) => {
    if (!isS3Error(error) || !EXISTS_UNREADABLE.has(error.code)) throw error;
  });
  await store.deleteObject({ ...asked, ...bypass }, { idempotencyKey: 'auto' });
  const { VersionId } = version;
  const words = VersionId === undefined ? '' : ` version ${VersionId}`;
  await result(output, { ...asked, Removed: true }, `${show(object)}:${words} removed`);
}

/** Removes every object below a prefix, a page at a time; resolves with their number. */
async function removeBelow(store: Store, folder: Location): Promise<number> {
  let removed = 0;
  for await (const { Contents = [] } of pagesOf(store, folder)) {
    removed += await removeAll(store, folder.bucket, { Objects: Contents.map(({ Key }) => ({ Key })) });
  }
  return removed;
}

/** Like `removeBelow`, for every version and delete marker. */
export async function removeVersionsBelow(
  store: Store,
  folder: Location,
  bypass: Bypass = {},
): Promise<number> {
  let removed = 0;
  for await (const { Versions = [], DeleteMarkers = [] } of versionPagesOf(store, folder)) {
    const Objects = [...Versions, ...DeleteMarkers].map(({ Key, VersionId }) => ({ Key, VersionId }));
    removed += await removeAll(store, folder.bucket, { Objects, ...bypass });
  }
  return removed;
}

async function removeAll(
  store: Store,
  bucket: string,
  { Objects, ...bypass }: Pick<RequestOf<'DeleteObjects'>['Delete'], 'Objects'> & Bypass,
): Promise<number> {
  if (Objects.length === 0) return 0;
  const reply = await store.deleteObjects(
    { Bucket: bucket, Delete: { Objects, Quiet: true }, ...bypass },
    { idempotencyKey: 'auto' },
  );
  const [failed] = reply.Errors ?? [];
  if (failed === undefined) return Objects.length;
  const code = isS3ErrorCode(failed.Code) ? failed.Code : 'InternalError';
  throw new S3Error(code, `${failed.Key}: ${failed.Message}`);
}
