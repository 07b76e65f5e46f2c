// `predastore rm` deletes an object, one version of it, or everything under a prefix.

import { DELETIONS_PER_REQUEST_MAX } from '../../../base/core/limits.ts';
import type { ReplyOf, RequestOf } from '../../../contracts/operations.ts';
import { S3Error, isS3Error, isS3ErrorCode } from '../../../contracts/s3-errors.ts';
import { counted } from '../../../base/core/amounts.ts';
import type { RM } from '../declarations/objects.ts';
import type { Input } from '../input.ts';
import { folderOf, pagesOf, versionPagesOf } from './objects.ts';
import {
  onOneLine,
  parseLocation,
  parseObjectLocation,
  refuseLeadingSlash,
  show,
  type Location,
} from './location.ts';
import { doneText, warnOfEmptyPrefix } from './outcomes.ts';
import { result } from './output.ts';
import { withStore, type Session } from './store-command.ts';

type Bypass = Pick<RequestOf<'DeleteObjects'>, 'BypassGovernanceRetention'>;
type Target = RequestOf<'DeleteObjects'>['Delete']['Objects'][number];
type Refusal = NonNullable<ReplyOf<'DeleteObjects'>['Errors']>[number];

/**
 * What HeadObject answers for a delete marker, and for an SSE-C object without its key. Both can be removed.
 */
const EXISTS_UNREADABLE: ReadonlySet<string> = new Set(['MethodNotAllowed', 'InvalidRequest']);

export function rm(input: Input<typeof RM>): Promise<number> {
  const { recursive = false, versions = false, 'bypass-governance': bypasses = false } = input.flags;
  const bypass: Bypass = bypasses ? { BypassGovernanceRetention: true } : {};
  refuseLeadingSlash(input.args[0]);
  const location = (recursive ? parseLocation : parseObjectLocation)(input.args[0], 'object');
  if (!recursive) return withStore(input, (session) => removeOne(session, location, bypass));
  const folder = folderOf(location);
  return withStore(input, async (session) => {
    const removed = await (versions
      ? removeVersionsBelow(session, folder, bypass)
      : removeBelow(session, folder));
    if (removed === 0) await warnOfEmptyPrefix(session, location);
    const amount = counted(removed, versions ? 'version' : 'object');
    const words = `${doneText(session, amount, 'removed')} below ${show(folder)}`;
    if (session.isDryRun) session.output.log(words);
    else await result(session.output, { Removed: removed }, words);
  });
}

async function removeOne(session: Session, object: Location, bypass: Bypass): Promise<void> {
  const { store, output, version } = session;
  const asked = { Bucket: object.bucket, Key: object.key, ...version };
  // S3 reports success for a missing key too, so check first to catch a typing error.
  await store.headObject(asked).catch((error: unknown) => {
    if (!isS3Error(error) || !EXISTS_UNREADABLE.has(error.code)) throw error;
  });
  if (session.isDryRun) return printPlanned(session, object.bucket, { Key: object.key, ...version });
  await store.deleteObject({ ...asked, ...bypass }, { idempotencyKey: 'auto' });
  const { VersionId } = version;
  const words = VersionId === undefined ? '' : ` version ${VersionId}`;
  await result(output, { ...asked, Removed: true }, `${show(object)}:${words} removed`);
}

/** Removes every object below a prefix, a page at a time; resolves with their number. */
async function removeBelow(session: Session, folder: Location): Promise<number> {
  let removed = 0;
  for await (const { Contents = [] } of pagesOf(session.store, folder)) {
    const objects = Contents.map(({ Key }) => ({ Key }));
    throwFirst(await removeAll(session, folder.bucket, objects));
    removed += objects.length;
  }
  return removed;
}

/**
 * Like `removeBelow`, for every version and delete marker. The current one of a key goes last, and only if
 * all older ones have gone. Otherwise a version that a lock keeps would become current again.
 */
export async function removeVersionsBelow(
  session: Session,
  folder: Location,
  bypass: Bypass = {},
): Promise<number> {
  let removed = 0;
  /** The current version of the key that may continue on the next page. */
  let postponed: Target[] = [];
  for await (const { Versions = [], DeleteMarkers = [], NextKeyMarker } of versionPagesOf(
    session.store,
    folder,
  )) {
    const listed = [...Versions, ...DeleteMarkers];
    const targets = (isLatest: boolean): Target[] =>
      listed
        .filter(({ IsLatest }) => IsLatest === isLatest)
        .map(({ Key, VersionId }) => ({ Key, VersionId }));
    const older = targets(false);
    const refusals = await removeAll(session, folder.bucket, older, bypass);
    const kept = new Set([NextKeyMarker, ...refusals.map(({ Key }) => Key)]);
    // A listing that continues after a deleted `null` version repeats the current version of that key.
    const current = [...new Map([...postponed, ...targets(true)].map((one) => [one.Key, one])).values()];
    const last = current.filter(({ Key }) => !kept.has(Key));
    postponed = current.filter(({ Key }) => kept.has(Key));
    throwFirst([...refusals, ...(await removeAll(session, folder.bucket, last, bypass))]);
    removed += older.length + last.length;
  }
  return removed;
}

/** A dry run prints the targets instead. */
async function removeAll(
  session: Session,
  bucket: string,
  targets: readonly Target[],
  bypass: Bypass = {},
): Promise<Refusal[]> {
  if (session.isDryRun) {
    for (const target of targets) await printPlanned(session, bucket, target);
    return [];
  }
  const refusals: Refusal[] = [];
  for (let at = 0; at < targets.length; at += DELETIONS_PER_REQUEST_MAX) {
    const Objects = targets.slice(at, at + DELETIONS_PER_REQUEST_MAX);
    const { Errors = [] } = await session.store.deleteObjects(
      { Bucket: bucket, Delete: { Objects, Quiet: true }, ...bypass },
      { idempotencyKey: 'auto' },
    );
    refusals.push(...Errors);
  }
  return refusals;
}

function printPlanned({ output }: Session, Bucket: string, target: Target): Promise<void> {
  const name = onOneLine(show({ bucket: Bucket, key: target.Key }));
  const version = target.VersionId === undefined ? '' : ` version ${target.VersionId}`;
  return result(output, { Bucket, ...target, DryRun: true }, `would remove ${name}${version}`);
}

function throwFirst([refusal]: readonly Refusal[]): void {
  if (refusal === undefined) return;
  const code = isS3ErrorCode(refusal.Code) ? refusal.Code : 'InternalError';
  throw new S3Error(code, `${refusal.Key}: ${refusal.Message}`);
}
