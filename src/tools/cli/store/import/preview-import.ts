// `predastore import --dry-run` lists the objects and versions that a run would copy, replace or remove.
//
// It reads the listings of both sides and a temporary copy of the journal, but no object and no setting other
// than versioning. An object that it lists as replaced may therefore turn out to be equal, and stay.

import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { present } from '../../../../base/core/assert.ts';
import { counted } from '../../../../base/core/amounts.ts';
import type { Store } from '../../../../net/client/index.ts';
import { given } from '../../../../s3/gateway/header-text.ts';
import { onOneLine } from '../location.ts';
import { result, type Output } from '../output.ts';
import { BucketLosses, type AskBucket } from './bucket-losses.ts';
import { planObject, type Plan, type PlanParts } from './copier.ts';
import { planVersion } from './copy-version.ts';
import { hiddenAtSource } from './deleted-at-source.ts';
import { absent } from './failures.ts';
import type { ImportOptions } from './import-options.ts';
import { Journal } from './journal.ts';
import { historyOf } from './journal-identity.ts';
import type { UnreadableEntry } from './listed-entries.ts';
import { LocalListing, localVersion, type LocalKey } from './local-listing.ts';
import type { PlannedBucket } from './plan-buckets.ts';
import type { S3Source } from './s3-source.ts';
import { servedVersions } from './served-versions.ts';
import { SETTINGS } from './setting-table.ts';
import type { Target } from './target.ts';
import { maySetTimes } from './time-permission.ts';
import { withIds } from './version-ids.ts';

type Action = Plan | 'remove';
type Place = Pick<Target, 'bucket' | 'store' | 'copiesVersions'>;

interface Around {
  readonly source: S3Source;
  readonly options: ImportOptions;
  readonly output: Output;
  readonly storeOf: (bucket: PlannedBucket) => Store;
  readonly askerOf: (bucket: PlannedBucket) => AskBucket;
}

interface Change {
  readonly Action: Action;
  readonly Key: string;
  /** The id here for a removal, and otherwise that at the source. */
  readonly VersionId?: string | undefined;
}

const NOTHING_HERE: LocalKey = { current: undefined, find: () => Promise.resolve(undefined) };

/** `directory` is that of the journal, and need not exist. */
export async function previewImport(
  buckets: readonly PlannedBucket[],
  directory: string,
  around: Around,
): Promise<void> {
  const totals: Record<Action, number> = { copy: 0, replace: 0, keep: 0, remove: 0 };
  const scratch = await mkdtemp(join(tmpdir(), 'predastore-import-'));
  let journal: Journal | undefined;
  try {
    journal = await Journal.openCopy(directory, scratch);
    for (const bucket of buckets) {
      for await (const change of changesOf(bucket, journal, around)) {
        totals[change.Action] += 1;
        const version = change.VersionId === undefined ? '' : ` version ${change.VersionId}`;
        const line = `would ${change.Action} ${onOneLine(`${bucket.name}/${change.Key}`)}${version}`;
        await result(around.output, { Bucket: bucket.name, ...change, DryRun: true }, line);
      }
    }
  } finally {
    await journal?.close();
    await rm(scratch, { recursive: true, force: true });
  }
  const { copy, replace, keep, remove } = totals;
  around.output.log(
    `An import would copy ${counted(copy, 'object')}, replace up to ${replace}, remove ${remove}, and keep ${keep} that it did not write. Settings, tags and locks were not compared.`,
  );
}

async function* changesOf(planned: PlannedBucket, journal: Journal, around: Around): AsyncGenerator<Change> {
  const { source, options } = around;
  const [bucket, store] = [planned.name, around.storeOf(planned)];
  await source.requireBucket(bucket);
  const exists = (await store.headBucket({ Bucket: bucket }).catch(absent)) !== undefined;
  const ask = around.askerOf(planned);
  if (exists) journal.follow(await historyOf(ask, bucket));
  const copiesVersions =
    options['objects-only'] !== true &&
    (await isVersioned(source, bucket)) &&
    (!exists || (await maySetTimes(store, source, bucket)));
  const place = { bucket, store, copiesVersions };
  const here = exists ? new LocalListing(place) : { at: () => Promise.resolve(NOTHING_HERE) };
  // The run itself says if this cluster does not tell.
  const losses = await BucketLosses.open(
    { ask, onUnknown: () => undefined },
    place,
    options['recheck-tags'] === true,
  );
  yield* copiesOf(place, here, { journal, losses }, around);
  if (exists && options.delete === true) yield* removalsOf(place, journal, source);
}

async function* copiesOf(
  place: Place,
  here: Pick<LocalListing, 'at'>,
  { journal, losses }: Pick<PlanParts, 'journal' | 'losses'>,
  { source, options, output }: Around,
): AsyncGenerator<Change> {
  const { bucket, copiesVersions } = place;
  const parts: PlanParts = {
    journal,
    losses,
    isImmutable: options.isImmutable,
    overwrites: options.overwrite === true,
  };
  const onUnreadable = ({ key, problem }: UnreadableEntry): Promise<void> => {
    output.log(`${onOneLine(`${bucket}/${key}`)} would fail: the source lists it ${problem}`);
    return journal.noteFailed(bucket, key, undefined, 'reported');
  };
  if (copiesVersions) {
    for await (const version of withIds(servedVersions(source, bucket, { onUnreadable }))) {
      const Action = await planVersion(parts, place, version, await here.at(version.key));
      if (Action !== undefined)
        yield { Action, Key: version.key, ...given({ VersionId: version.versionId }) };
    }
  } else {
    for await (const entry of source.objects(bucket, onUnreadable)) {
      const Action = await planObject(parts, place, entry, (await here.at(entry.key)).current);
      if (Action !== undefined) yield { Action, Key: entry.key };
    }
  }
}

/** Call it after `copiesOf`, which notes what the source still lists. */
async function* removalsOf(place: Place, journal: Journal, source: S3Source): AsyncGenerator<Change> {
  await journal.written();
  for (const { key, versionId, localEtag } of journal.vanished(place.bucket, place.copiesVersions)) {
    if ((await localVersion(place, key, versionId))?.etag !== localEtag) continue;
    if ((await hiddenAtSource(place, key, { source, journal })) === undefined)
      yield { Action: 'remove', Key: key, VersionId: versionId };
  }
}

async function isVersioned(source: S3Source, bucket: string): Promise<boolean> {
  const setting = present(SETTINGS['versioning'], 'the table has versioning');
  const text = await source.setting(bucket, setting.query);
  return text !== undefined && setting.parse(text).value !== undefined;
}
