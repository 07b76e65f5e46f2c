// Overwrites an object of several blobs while it is read and copied. Unlike the copies of writes.ts, this one
// does not name the ETag of its source.
//
// Invariant: the bytes, the content type and the checksum of a read or a copy all belong to one write.

import type { OperationName } from '../../../../src/contracts/operations.ts';
import { crc32Of } from './contents.ts';
import { ACCOUNTS, type World } from './world.ts';

export async function raceWithOverwrite(world: World): Promise<void> {
  const { chance, contents } = world;
  const Bucket = world.newName('overwritten');
  const ask = <Name extends OperationName>(name: Name, request = {}, body?: Buffer) =>
    world.ask(name, { Bucket, ...request } as never, { account: ACCOUNTS[0], body, expects: 'any' });
  const first = contents.create(contents.drawLength());
  const written: Record<string, Buffer> = {
    'text/old': contents.create(contents.drawLength(), first.length),
    'text/new': contents.create(contents.drawLength()),
  };
  const put = (body: Buffer, members: object) => ask('PutObject', { Key: 'source', ...members }, body);
  const read = async (Key: string): Promise<void> => {
    const answer = await ask('GetObject', { Key, ChecksumMode: 'ENABLED' });
    const { reply, bytes, error } = answer;
    if (reply === undefined || bytes === undefined) return;
    const whole = written[reply.ContentType!];
    if (whole?.subarray(0, error && bytes.length).equals(bytes) !== true)
      world.report(answer, `${Bucket}/${Key} does not have the bytes of ${reply.ContentType}`);
    else if (![undefined, await crc32Of(whole)].includes(reply.ChecksumCRC32))
      world.report(answer, `${Bucket}/${Key} has the wrong checksum ${reply.ChecksumCRC32}`);
  };
  const isStored =
    (await ask('CreateBucket')).reply &&
    (await put(first, { ContentType: 'text/old' })).reply &&
    (await put(written['text/old'].subarray(first.length), { WriteOffsetBytes: first.length })).reply;
  if (!isStored) return;
  const ChecksumAlgorithm = chance.chance(0.6) ? 'CRC32' : undefined;
  await world.race(
    () => ask('CopyObject', { Key: 'copy', CopySource: `${Bucket}/source`, ChecksumAlgorithm }),
    () => read('source'),
    () => put(written['text/new'], { ContentType: 'text/new' }),
  );
  await read('copy');
}
