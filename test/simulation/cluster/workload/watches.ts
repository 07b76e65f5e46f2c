// The model of Watch. The sizes that it delivers for a key must be the successive sizes of that key in the
// order that explains all other replies (key-model.ts), without a gap.

import type { ReplyOf } from '../../../../src/contracts/operations.ts';
import type { Bucket, Watch } from './bucket.ts';
import type { Answer } from './caller.ts';
import { ABSENT } from './key-model.ts';
import type { World } from './world.ts';

/** Call it before the first write to the bucket. */
export async function beginWatch(world: World, bucket: Bucket): Promise<void> {
  const { reply } = await world.askIn(bucket, 'Watch', {});
  if (reply !== undefined) bucket.watch = { position: reply.Position, isPolling: false, firsts: [] };
}

export function canPoll({ watch, isWatchOver }: Bucket): boolean {
  return watch !== undefined && !watch.isPolling && !isWatchOver;
}

function drawLimits({ chance }: World) {
  return { WaitMs: chance.pick([0, 500]), MaxChanges: chance.pick([2, 1_000, 1_000]) };
}

/** Returns whether the watch has nothing more to deliver. With `isQuiet`, no client is writing. */
export async function poll(world: World, bucket: Bucket, isQuiet: boolean): Promise<boolean> {
  if (!canPoll(bucket)) return true;
  const watch = bucket.watch!;
  const request = isQuiet ? { WaitMs: 1_000 } : drawLimits(world);
  watch.isPolling = true;
  const answer = await world.askIn(
    bucket,
    'Watch',
    { Since: watch.position, ...request },
    { expects: ['PositionExpired'] },
  );
  watch.isPolling = false;
  bucket.isWatchOver ||= answer.refusal !== undefined;
  if (answer.reply === undefined || bucket.isWatchOver) return bucket.isWatchOver;
  const { Changes, Position, IsTruncated } = answer.reply;
  watch.position = Position;
  for (const change of Changes) deliver(world, { bucket, watch }, change, answer);
  const isCurrent = isQuiet && Changes.length === 0 && !IsTruncated;
  const changed = new Set(Changes.flatMap(({ Key }) => bucket.groupOf(Key) ?? []));
  for (const group of isCurrent ? bucket.groups.values() : changed)
    group.observe({ kind: 'watched', counts: group.feeds.map(({ length }) => length), isCurrent }, answer);
  return isCurrent;
}

function deliver(
  world: World,
  { bucket, watch }: { readonly bucket: Bucket; readonly watch: Watch },
  { Key, Size: size = ABSENT }: ReplyOf<'Watch'>['Changes'][number],
  answer: Answer,
): void {
  const group = bucket.groupOf(Key);
  if (group === undefined) return world.report(answer, `it delivers the key ${Key}`);
  const isFirst = size !== ABSENT && !group.feeds.some((feed) => feed.includes(size));
  if (isFirst) watch.firsts.push({ group, size });
  const feed = group.feeds[group.keys.indexOf(Key)];
  // A transition or a copy onto itself is delivered too, but keeps the content.
  if (size !== (feed.at(-1) ?? ABSENT)) feed.push(size);
}

export async function watch(world: World, bucket: Bucket): Promise<void> {
  await poll(world, bucket, false);
}
