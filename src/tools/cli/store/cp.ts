// `predastore cp` copies objects on the server, so no object data passes through the client.

import type { CP } from '../declarations/objects.ts';
import type { Input } from '../input.ts';
import { folderOf, objectsBelow } from './objects.ts';
import { inParallel } from '../../../base/platform/parallel.ts';
import { counted } from '../../../base/core/amounts.ts';
import { parseLocation, parseObjectLocation, show, targetOf, type Location } from './location.ts';
import { result } from './output.ts';
import { withStore, type Session } from './store-command.ts';

export function cp(input: Input<typeof CP>): Promise<number> {
  const isRecursive = input.flags.recursive === true;
  const source = (isRecursive ? parseLocation : parseObjectLocation)(input.args[0], 'source');
  const target = parseLocation(input.args[1], 'target');
  return withStore(input, (session) =>
    isRecursive
      ? copyFolder(session, folderOf(source), folderOf(target))
      : copy(session, source, targetOf(source.key, target)),
  );
}

async function copy({ store, output, version }: Session, source: Location, target: Location): Promise<void> {
  const query = version.VersionId === undefined ? '' : `?versionId=${encodeURIComponent(version.VersionId)}`;
  const CopySource = `${source.bucket}/${encodeURIComponent(source.key)}${query}`;
  await store.copyObject({ Bucket: target.bucket, Key: target.key, CopySource }, { idempotencyKey: 'auto' });
  const document = { From: show(source), Bucket: target.bucket, Key: target.key };
  await result(output, document, `${show(source)} -> ${show(target)}`);
}

async function copyFolder(session: Session, from: Location, to: Location): Promise<void> {
  const count = await inParallel(objectsBelow(session.store, from), ({ Key }) => {
    const target = { bucket: to.bucket, key: `${to.key}${Key.slice(from.key.length)}` };
    return copy(session, { bucket: from.bucket, key: Key }, target);
  });
  session.output.log(`${counted(count, 'object')} copied from ${show(from)} to ${show(to)}`);
}
