// Scenarios of the conformance suite: a cancellation at any stage ends the call, and the node releases its
// streams and uploads.

import { expect, test } from '@jest/globals';
import { until } from '../until.ts';
import { carries, CONTENTS, isReplyWith, isRequest, MIB, PART_BYTES, readOf } from './bench.ts';

const { large } = CONTENTS;
const CANCELLED = { code: 'RequestCanceled', outcomeUnknown: false };

export function describeCancellations(bench) {
  test.each([
    ['GetObject', () => undefined],
    ['DeleteObject', () => undefined],
    ['PutObject', () => bench.body('small', 'bytes')],
    ['PutObject', () => bench.body('large', 'stream')],
  ])('before %s sends nothing', async (operation, body) => {
    const { done } = bench.driver.start(operation, bench.newObject(), { body: body(), isCancelled: true });
    expect((await done).error).toMatchObject(CANCELLED);
    expect(bench.link.messages.filter(isRequest('\\w+'))).toEqual([]);
  });

  test.each([
    ['its request', isRequest('GetObject')],
    ['its reply', isReplyWith('S3-Body')],
  ])('of a download while %s is on the way releases the stream', async (_, matches) => {
    const object = await bench.stored(large);
    const held = bench.link.hold(matches);
    const download = bench.driver.start('GetObject', object);
    await held;
    await download.cancel();
    expect((await download.done).error).toMatchObject(CANCELLED);
    bench.link.release();
    await until(() => bench.link.messages.some(isReplyWith('S3-Body')));
    await bench.untilReleased(object);
  });

  test.each([
    ['cancel', 0],
    ['cancel', 1_000],
    ['close', 0],
    ['close', 1_000],
  ])('with %s after %d bytes of a download releases the stream, and fails the body', async (how, bytes) => {
    const object = await bench.stored(large);
    const download = await bench.open(object);
    if (bytes > 0) await download.read(bytes);
    expect(await bench.runningRequests()).toBeGreaterThan(0);
    await download[how]();
    await bench.untilReleased(object);
    const { error } = await (how === 'cancel' ? download.read() : download.readAgain());
    expect(error).toMatchObject(how === 'cancel' ? CANCELLED : { outcomeUnknown: false });
  });

  test('of a download whose body came with the reply does not shorten the body', async () => {
    const download = await bench.open(await bench.stored(CONTENTS.small));
    await download.cancel();
    const { error, md5 } = await download.read();
    expect([CANCELLED.code, readOf(CONTENTS.small).md5]).toContain(error?.code ?? md5);
  });

  test.each([
    ['waits for a chunk', () => bench.link.hold(carries(large, MIB + 100))],
    [
      'resumes',
      async () => {
        await bench.link.lose(carries(large, 300_000));
        await bench.link.hold(isReplyWith('S3-Body'));
      },
    ],
  ])('of a download that %s ends the read', async (_, hold) => {
    const object = await bench.stored(large);
    const held = hold();
    const download = await bench.open(object);
    const reading = download.read();
    await held;
    await download.cancel();
    expect((await reading).error).toMatchObject(CANCELLED);
    bench.link.release();
    await bench.untilReleased(object);
  });

  test.each([
    ['file', 'the grant', isReplyWith('S3-Grant')],
    ['file', 'a chunk', carries(large, 100)],
    ['stream', 'the id of its upload', isReplyWith('"UploadId"')],
    ['stream', 'the grant', isReplyWith('S3-Grant')],
    ['stream', 'a chunk', carries(large, 100)],
    ['stream', 'the last part', carries(large, PART_BYTES + 100)],
  ])('of the upload of a %s while %s is on the way leaves nothing', async (kind, _, matches) => {
    const object = bench.newObject();
    const held = bench.link.hold(matches);
    const upload = bench.driver.start('PutObject', object, { body: bench.body('large', kind) });
    await Promise.race([held, upload.done]);
    await upload.cancel();
    bench.link.release();
    expect((await upload.done).error).toMatchObject(CANCELLED);
    expect(await bench.untilReleased(object)).toMatchObject({ versions: 0 });
  });

  test.each([
    ['small', {}],
    ['large', {}],
    ['large', { ChecksumAlgorithm: 'SHA256' }],
    ['small', { ContentLength: 10_000 }],
    ['large', { ContentLength: 6 * MIB }],
  ])('of the upload of a %s stream with %j does not wait for its source', async (size, options) => {
    const object = bench.newObject();
    const body = bench.body(size, 'stream', 'stall');
    const upload = bench.driver.start('PutObject', { ...object, ...options }, { body });
    await Promise.race([upload.stalled(), upload.done]);
    await upload.cancel();
    expect((await upload.done).error).toMatchObject(CANCELLED);
    expect(await bench.untilReleased(object)).toMatchObject({ versions: 0 });
  });

  test.each([
    ['small', 'bytes', '"ETag"'],
    ['medium', 'file', '"ETag"'],
    ['large', 'stream', '"Location"'],
  ])('of a %s upload of %s that is stored does not deny that', async (size, kind, replyText) => {
    const object = bench.newObject();
    const lost = bench.link.lose(isReplyWith(replyText));
    const upload = bench.driver.start('PutObject', object, { body: bench.body(size, kind) });
    await Promise.race([lost, upload.done]);
    await upload.cancel();
    expect((await upload.done).error).toMatchObject({ ...CANCELLED, outcomeUnknown: true });
    expect(await bench.untilReleased(object)).toMatchObject({ versions: 1 });
  });
}
