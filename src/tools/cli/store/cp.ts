// `predastore cp` copies objects on the server, so no object data passes through the client.

import { counted } from '../../../base/core/amounts.ts';
import { copySource } from '../../../net/client/index.ts';
import type { CP } from '../declarations/objects.ts';
import type { Input } from '../input.ts';
import { folderOf, hasObjects, objectsBelow, requireBucket } from './objects.ts';
import { inParallel } from '../../../base/platform/parallel.ts';
import {
  parseLocation,
  parseObjectLocation,
  refuseLeadingSlash,
  show,
  targetOf,
  type Location,
} from './location.ts';
import { doneText, printTransfer, warnOfEmptyPrefix } from './outcomes.ts';
import { withStore, type Session } from './store-command.ts';

export function cp(input: Input<typeof CP>): Promise<number> {
  const isRecursive = input.flags.recursive === true;
  const source = (isRecursive ? parseLocation : parseObjectLocation)(input.args[0], 'source');
  if (isRecursive) refuseLeadingSlash(input.args[1]);
  const target = parseLocation(input.args[1], 'target');
  return withStore(input, async (session) => {
    const { store, isDryRun, version } = session;
    if (isDryRun) await requireBucket(store, target.bucket);
    if (isRecursive) return copyFolder(session, source, folderOf(target));
    if (isDryRun) await store.headObject({ Bucket: source.bucket, Key: source.key, ...version });
    return copy(session, source, targetOf(source.key, target));
  });
}

async function copy(session: Session, source: Location, target: Location): Promise<void> {
  const { store, version } = session;
  const CopySource = copySource({ Bucket: source.bucket, Key: source.key, ...version });
  const object = { Bucket: target.bucket, Key: target.key };
  if (!session.isDryRun) await store.copyObject({ ...object, CopySource }, { idempotencyKey: 'auto' });
  await printTransfer(session, { From: show(source), ...object }, show(source), show(target));
}

async function copyFolder(session: Session, source: Location, to: Location): Promise<void> {
  const from = folderOf(source);
  let count = 0;
  /** Copies the keys below `prefix`, except those below `excluded`. Resolves with whether there were any. */
  const copyBelow = async (prefix: string, excluded?: string): Promise<boolean> => {
    let hasExcluded = false;
    await inParallel(objectsBelow(session.store, { ...from, key: prefix }), async ({ Key }) => {
      if (excluded !== undefined && Key.startsWith(excluded)) {
        hasExcluded = true;
        return;
      }
      await copy(session, { ...from, key: Key }, { ...to, key: `${to.key}${Key.slice(from.key.length)}` });
      count += 1;
    });
    return hasExcluded;
  };
  if (isInside(to, from)) {
    const hadObjects = await hasObjects(session.store, to);
    if (hadObjects)
      session.warn(
        'TargetInSource',
        `the objects below ${show(to)} are not copied, because that is the target.`,
      );
    await copyBelow(from.key, to.key);
    if (count === 0 && hadObjects) return;
  } else if (isInside(from, to)) {
    // From `a/` to its parent, `a/a/x` overwrites `a/x`. So each level is copied before the one below it.
    const step = from.key.slice(to.key.length);
    for (let level = from.key; await copyBelow(level, level + step);) level += step;
  } else await copyBelow(from.key);
  if (count === 0) await warnOfEmptyPrefix(session, source);
  session.output.log(
    `${doneText(session, counted(count, 'object'), 'copied')} from ${show(from)} to ${show(to)}`,
  );
}

function isInside(inner: Location, outer: Location): boolean {
  return inner.bucket === outer.bucket && inner.key !== outer.key && inner.key.startsWith(outer.key);
}
