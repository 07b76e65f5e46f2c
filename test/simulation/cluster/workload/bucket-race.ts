// Deletes a bucket and creates it again, often for another account, while its owner writes to it.
//
// Invariants:
//   1. An acknowledged write is in the bucket afterwards, and a refused one is not.
//   2. Nothing that one account has written appears in the bucket of another.
//   3. A deletion is refused only if there was a write, and a new bucket has no upload of the old one.

import type { OperationName } from '../../../../src/contracts/operations.ts';
import { isDefinite, type Answer } from './caller.ts';
import { ACCOUNTS, type World } from './world.ts';

const [OWNER] = ACCOUNTS;
const REFUSALS = ['NoSuchBucket', 'AccessDenied', 'NoSuchUpload', 'BucketNotEmpty'];

export async function raceWithDeletion(world: World): Promise<void> {
  const { chance, contents } = world;
  const Bucket = world.newName('raced');
  const ask = <Name extends OperationName>(name: Name, request = {}, account: string = OWNER) => {
    const body =
      name === 'PutObject' || name === 'UploadPart' ? contents.create(contents.drawLength()) : undefined;
    return world.ask(name, { Bucket, ...request } as never, { account, body, expects: REFUSALS });
  };
  if ((await ask('CreateBucket')).reply === undefined) return;
  const isVersioned =
    chance.chance(0.5) &&
    (await ask('PutBucketVersioning', { VersioningConfiguration: { Status: 'Enabled' } })).reply !==
      undefined;
  const object = { Key: 'a' };
  const UploadId = chance.chance(0.4)
    ? (await ask('CreateMultipartUpload', object)).reply?.UploadId
    : undefined;
  const ETag = UploadId && (await ask('UploadPart', { ...object, UploadId, PartNumber: 1 })).reply?.ETag;
  const send = (): Promise<Answer> => {
    if (ETag)
      return ask('CompleteMultipartUpload', {
        ...object,
        UploadId,
        MultipartUpload: { Parts: [{ PartNumber: 1, ETag }] },
      });
    return ask('PutObject', object);
  };
  let write!: Answer;
  let deletion!: Answer;
  let owner: string = OWNER;
  await world.race(
    async () => {
      write = await send();
      // Then only a noncurrent version and a marker keep the bucket from being deleted.
      if (isVersioned && deletion?.mayHaveApplied === false) {
        await ask('DeleteObject', object);
        if (write.reply !== undefined) await ask('DeleteBucket');
      }
    },
    async () => {
      deletion = await ask('DeleteBucket');
      if (deletion.reply !== undefined) await ask('CreateBucket', {}, (owner = chance.pick(ACCOUNTS)));
    },
  );
  judge(world, { write, deletion, isOwn: owner === OWNER }, await ask('ListObjectVersions', {}, owner));
  if (deletion.reply && UploadId && (await ask('ListParts', { ...object, UploadId }, owner)).reply)
    world.report(deletion, `an upload has outlived ${Bucket}`);
}

function judge(
  world: World,
  { write, deletion, isOwn }: { readonly write: Answer; readonly deletion: Answer; readonly isOwn: boolean },
  listing: Answer<{ readonly Versions?: readonly unknown[] }>,
): void {
  if (deletion.refusal !== undefined && !write.mayHaveApplied)
    world.report(deletion, 'an empty bucket cannot be deleted');
  if (!isDefinite(listing)) return;
  const isStored = Boolean(listing.reply?.Versions?.length);
  if (isStored ? !write.mayHaveApplied || !isOwn : write.reply !== undefined)
    world.report(
      listing,
      `the object of ${write.by} is ${isStored ? 'stored' : 'missing'} after ${deletion.by}`,
    );
}
