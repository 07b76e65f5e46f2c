// Scenarios of the conformance suite: after a lost connection or a killed node, a call continues, or says
// whether it may have taken effect.

import { randomUUID } from 'node:crypto';
import { expect, test } from '@jest/globals';
import { carries, CONTENTS, isReplyWith, PART_BYTES, readOf } from './bench.ts';

const { small, large } = CONTENTS;

export function describeFailures(bench) {
  test('that loses the reply of a write leaves its outcome unknown', async () => {
    const object = await bench.stored(small, 'versioned');
    bench.link.cut(isReplyWith('"DeleteMarker"'));
    const { error } = await bench.driver.start('DeleteObject', object).done;
    expect(error).toMatchObject({ code: 'ServiceUnavailable', outcomeUnknown: true });
    expect(await bench.countsOf(object)).toEqual({ versions: 2, uploads: 0 });
  });

  test('that loses the reply of a write with an idempotency key is repaired', async () => {
    const object = await bench.stored(small, 'versioned');
    bench.link.cut(isReplyWith('"DeleteMarker"'));
    const outcome = await bench.driver.start('DeleteObject', object, { idempotencyKey: randomUUID() }).done;
    expect(outcome).toMatchObject({ output: { DeleteMarker: true } });
    expect(await bench.countsOf(object)).toEqual({ versions: 2, uploads: 0 });
  });

  test.each([
    ['PutObject', 'small', 'bytes', '"ETag"'],
    ['CreateMultipartUpload', 'large', 'stream', '"UploadId"'],
    ['UploadPart', 'large', 'stream', '"ETag"'],
    ['CompleteMultipartUpload', 'large', 'stream', '"Location"'],
  ])('that loses the reply of %s stores the object once', async (_, size, kind, replyText) => {
    const object = bench.newObject('versioned');
    const cut = bench.link.cut(isReplyWith(replyText));
    expect((await bench.put(object, bench.body(size, kind))).error).toBeUndefined();
    await cut;
    expect(await bench.countsOf(object)).toEqual({ versions: 1, uploads: 0 });
    expect(await bench.get(object)).toEqual(readOf(CONTENTS[size]));
  });

  test.each([
    ['medium', 'stream'],
    ['large', 'stream'],
    ['large', 'file'],
  ])('that cuts a %s %s of a stated length stores the object once', async (size, kind) => {
    const [object, bytes] = [bench.newObject('versioned'), CONTENTS[size]];
    const cut = bench.link.cut(carries(bytes, 300_000));
    const { error } = await bench.put({ ...object, ContentLength: bytes.length }, bench.body(size, kind));
    expect(error).toBeUndefined();
    await cut;
    expect(await bench.countsOf(object)).toEqual({ versions: 1, uploads: 0 });
    expect(await bench.get(object)).toEqual(readOf(bytes));
  });

  test('of the node interrupts no download and no upload in parts', async () => {
    const [stored, written] = [await bench.stored(large), bench.newObject('versioned')];
    const download = await bench.open(stored);
    await download.read(1_000);
    const held = bench.link.hold(
      (message) => message.isFromClient && carries(large, PART_BYTES + 100)(message),
    );
    const upload = bench.put({ ...written, ContentLength: large.length }, bench.body('large', 'stream'));
    await Promise.race([held, upload]);
    await bench.cluster.powerOff(1);
    bench.link.release();
    const reading = download.read();
    await bench.cluster.restart(1);
    expect(await reading).toEqual(readOf(large));
    expect((await upload).error).toBeUndefined();
    expect(await bench.get(written)).toEqual(readOf(large));
    expect(await bench.countsOf(written)).toEqual({ versions: 1, uploads: 0 });
  }, 180_000);
}
