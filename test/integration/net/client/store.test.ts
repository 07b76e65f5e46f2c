// The client library as another program uses it, over a real nats-server: typed methods, bodies both ways, retries that do
// nothing twice, bodies that go on where they broke off.

import { createReadStream } from 'node:fs';
import { getEventListeners } from 'node:events';
import { Readable } from 'node:stream';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from '@jest/globals';
import type { OperationCall, OperationHandler } from '../../../../src/net/bus/rpc/operation.ts';
import { connectStore, type Store } from '../../../../src/net/client/index.ts';
import { operationNames } from '../../../../src/contracts/operations.ts';
import { S3Error } from '../../../../src/contracts/s3-errors.ts';
import { STREAM_CHUNK_BYTES_MAX } from '../../../../src/base/core/limits.ts';
import { BusFixture, inPieces, patternBytes, serve } from '../../../support/bus-fixture.ts';
import { startNats, type TestNats } from '../../../support/nats-server.ts';
import { request } from '../../../support/plain-s3.ts';
import { until } from '../../../support/until.ts';
import { ACCOUNT, benchWithBucket, type ServiceBench } from '../../../support/service-bench.ts';

let nats: TestNats;
let fixture: BusFixture;
let bench: ServiceBench;
let store: Store;
let calls: OperationCall[];
/** Put in the way of every operation. */
let interfere: (call: OperationCall, handler: OperationHandler) => ReturnType<OperationHandler>;

beforeAll(async () => {
  nats = await startNats();
});
afterAll(async () => nats.stop());
beforeEach(async () => {
  fixture = new BusFixture(nats.urls);
  bench = await benchWithBucket();
  calls = [];
  interfere = (call, handler) => handler(call);
  const watched = operationNames.map((name) =>
    serve(name, async (call) => {
      calls.push(call);
      return interfere(call, bench.table[name]);
    }),
  );
  await fixture.node(1, { operations: watched });
  store = await connectStore({ servers: nats.urls, accountId: ACCOUNT });
});
afterEach(async () => {
  await store.close();
  await fixture.close();
});

/** Fails the first `times` calls. */
function failing(times: number, code: 'ServiceUnavailable' | 'NoSuchKey'): typeof interfere {
  let left = times;
  return (call, handler) => {
    left -= 1;
    return left >= 0 ? Promise.reject(new S3Error(code)) : handler(call);
  };
}

describe('a store', () => {
  test('stores and returns text, bytes and streams', async () => {
    const bytes = patternBytes(900_000);
    await store.putObject({ Bucket: 'photos', Key: 'text', Body: 'meow' });
    await store.putObject({ Bucket: 'photos', Key: 'bytes', Body: bytes });
    const stream = Readable.from(inPieces(bytes, 10_000));
    await store.putObject({ Bucket: 'photos', Key: 'stream', Body: stream, ContentLength: bytes.length });
    expect(await (await store.getObject({ Bucket: 'photos', Key: 'text' })).Body.text()).toBe('meow');
    for (const Key of ['bytes', 'stream']) {
      const { Body, ContentLength } = await store.getObject({ Bucket: 'photos', Key });
      expect(ContentLength).toBe(bytes.length);
      expect(bytes.equals(await Body.bytes())).toBe(true);
    }
  });

  test('fails with the S3 error of the node', async () => {
    await expect(store.headObject({ Bucket: 'photos', Key: 'none' })).rejects.toMatchObject({
      code: 'NoSuchKey',
      status: 404,
    });
  });

  test('propagates the current trace', async () => {
    const traced = await connectStore({
      servers: nats.urls,
      accountId: ACCOUNT,
      trace: () => ({ traceparent: '00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01' }),
    });
    await traced.headBucket({ Bucket: 'photos' });
    await traced.close();
    expect(calls.at(-1)?.context.traceparent).toBe('00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01');
  });
});

describe('a transient failure', () => {
  test('is retried for a read', async () => {
    interfere = failing(2, 'ServiceUnavailable');
    expect(await store.headBucket({ Bucket: 'photos' })).toMatchObject({ BucketRegion: expect.any(String) });
    expect(calls).toHaveLength(3);
  });

  test('is not retried for a write, unless it has an idempotency key', async () => {
    interfere = failing(1, 'ServiceUnavailable');
    const write = { Bucket: 'photos', Key: 'k', Body: 'v' };
    await expect(store.putObject(write)).rejects.toMatchObject({ code: 'ServiceUnavailable' });
    expect(calls).toHaveLength(1);
    interfere = failing(1, 'ServiceUnavailable');
    await store.putObject(write, { idempotencyKey: 'auto' });
    const [, second, third] = calls.map(({ context }) => context.idempotencyKey);
    expect(second).toMatch(/^[0-9a-f]{32}$/);
    expect(third).toBe(second);
  });

  test('is not retried when the error is permanent', async () => {
    interfere = failing(1, 'NoSuchKey');
    await expect(store.headObject({ Bucket: 'photos', Key: 'k' })).rejects.toMatchObject({
      code: 'NoSuchKey',
    });
    expect(calls).toHaveLength(1);
  });

  test('is returned after the last attempt', async () => {
    interfere = failing(100, 'ServiceUnavailable');
    await expect(store.listBuckets({})).rejects.toMatchObject({ code: 'ServiceUnavailable' });
    expect(calls).toHaveLength(4);
  });

  test('is retried for longer while no node answers, unless attempts are configured or the store is closed', async () => {
    await fixture.close();
    fixture = new BusFixture(nats.urls);
    const options = { servers: nats.urls, accountId: ACCOUNT };
    const [limited, closed] = [await connectStore({ ...options, attempts: 6 }), await connectStore(options)];
    const waiting = Promise.allSettled([store.listBuckets({}), closed.listBuckets({})]);
    await expect(limited.listBuckets({})).rejects.toMatchObject({ code: 'ServiceUnavailable' });
    await Promise.all([limited.close(), closed.close()]);
    await fixture.node(1, { operations: [serve('ListBuckets', bench.table.ListBuckets)] });
    expect(await waiting).toMatchObject([{ status: 'fulfilled' }, { status: 'rejected' }]);
  });
});

describe('an interrupted download', () => {
  const bytes = patternBytes(900_000);
  /** The first `times` bodies end with a failure after some bytes. Up to one chunk of them is lost. */
  function breaking(times: number, afterBytes = 2 * STREAM_CHUNK_BYTES_MAX): typeof interfere {
    let left = times;
    return async (call, handler) => {
      const reply = await handler(call);
      if (reply.body === undefined || left <= 0) return reply;
      left -= 1;
      const { body } = reply;
      return { ...reply, body: { lengthBytes: body.lengthBytes, bytes: cutOff(body.bytes, afterBytes) } };
    };
  }
  async function* cutOff(source: AsyncIterable<Uint8Array>, afterBytes: number): AsyncGenerator<Uint8Array> {
    for await (const piece of source) {
      yield piece.subarray(0, afterBytes);
      if (piece.length > afterBytes) throw new S3Error('ServiceUnavailable', 'cut');
    }
  }
  beforeEach(async () => {
    await store.putObject({ Bucket: 'photos', Key: 'big', Body: bytes });
    calls.length = 0;
  });

  test('resumes with a range and the ETag', async () => {
    interfere = breaking(1);
    const { Body, ETag } = await store.getObject({ Bucket: 'photos', Key: 'big' });
    expect(bytes.equals(await Body.bytes())).toBe(true);
    expect(calls.map(({ parameters }) => parameters)).toEqual([
      { Bucket: 'photos', Key: 'big', ChecksumMode: 'ENABLED' },
      {
        Bucket: 'photos',
        Key: 'big',
        ChecksumMode: 'ENABLED',
        Range: expect.stringMatching(/^bytes=[12]\d{5}-899999$/),
        IfMatch: ETag,
      },
    ]);
  });

  test('resumes inside the requested range', async () => {
    interfere = breaking(1);
    const { Body } = await store.getObject({ Bucket: 'photos', Key: 'big', Range: 'bytes=100000-799999' });
    expect(bytes.subarray(100_000, 800_000).equals(await Body.bytes())).toBe(true);
    expect(calls.at(-1)?.parameters['Range']).toMatch(/^bytes=[23]\d{5}-799999$/);
  });
});

const OBJECT = { Bucket: 'photos', Key: 'k' };
const failureOf = (call) =>
  call.then(
    () => undefined,
    (error) => error,
  );

describe('an input', () => {
  const cyclic = { Metadata: {} };
  cyclic.Metadata = cyclic;
  const ended = async function* () {};

  test.each([
    [{ Metadata: new Map([['a', 'b']]) }, {}, 'Metadata has the type Map'],
    [{ Metadata: Object.create({ a: 'b' }) }, {}, 'Metadata.a is inherited'],
    [{ Metadata: { a: () => 'b' } }, {}, 'Metadata.a has the type Function'],
    [{ Metadata: { a: 'b\ud83d' } }, {}, 'Metadata.a has half of a surrogate pair'],
    [{ WriteOffsetBytes: Number.NaN }, {}, 'WriteOffsetBytes is NaN'],
    [{ WriteOffsetBytes: 1n }, {}, 'WriteOffsetBytes has the type BigInt'],
    [{ ObjectLockRetainUntilDate: new Date('never') }, {}, 'is an invalid Date'],
    [cyclic, {}, 'contains itself'],
    [{ Body: 'a\ud83d' }, {}, 'Body has half of a surrogate pair'],
    [{ Body: new ArrayBuffer(1) }, {}, 'Body has the type ArrayBuffer'],
    [{ Body: new Uint16Array(0) }, {}, 'Body has the type Uint16Array'],
    [{ Body: 0 }, {}, 'Body has the type Number'],
    [{ Body: Readable.from(['text']) }, {}, 'a piece has the type String'],
    [{ Body: Readable.from(['text']), ContentLength: 4 }, {}, 'a piece has the type String'],
    [{ Body: ended(), ContentLength: '4' }, {}, 'ContentLength must be a whole number'],
    [{ Body: ended }, {}, 'ContentLength must be a whole number'],
    [{ Body: () => undefined, ContentLength: 4 }, {}, 'a stream of bytes'],
    [{ Body: ended(), IfNonMatch: '*' }, {}, 'unknown field IfNonMatch'],
    [{}, { IfNoneMatch: '*' }, 'IfNoneMatch is no option'],
    [{}, { abortSignal: AbortSignal.abort() }, 'is called signal'],
    [{}, { IdempotencyKey: 'k' }, 'is called idempotencyKey'],
    [{}, { idempotencyKey: 'k\n' }, 'must be one line'],
    [{}, { signal: new AbortController() }, 'must be an AbortSignal'],
  ])('that cannot be sent as it is, is refused: %#', async (more, options, words) => {
    const failure = await failureOf(store.putObject({ ...OBJECT, ...more }, options));
    expect(failure).toMatchObject({ code: 'ValidationError', outcomeUnknown: false });
    expect(failure.message).toContain(words);
    expect(calls).toEqual([]);
  });

  test('may have absent members and values with a JSON form, and its options may have others', async () => {
    const Expires = { zone: new Map(), toJSON: () => new Date(0).toISOString() };
    const absent = { Body: undefined, ContentType: null, IfMatch: undefined };
    await store.putObject({ ...OBJECT, ...absent, Expires }, { onRetry: () => undefined, attempts: 2 });
    expect(calls.map(({ parameters }) => parameters)).toEqual([{ ...OBJECT, Expires: Expires.toJSON() }]);
  });

  test('with a Body is refused by every operation that takes none', async () => {
    for (const name of operationNames.filter((one) => one !== 'PutObject' && one !== 'UploadPart')) {
      const failure = await failureOf(store[name[0].toLowerCase() + name.slice(1)]({ Body: 'x' }));
      expect(failure.message).toBe(`${name} takes no Body. Remove it from the input.`);
    }
  });

  test('with a stream that was read already does not empty the object', async () => {
    for (const Body of [inPieces(Buffer.from('meow'), 1), Readable.from([Buffer.from('meow')])]) {
      await store.putObject({ ...OBJECT, Body });
      expect((await failureOf(store.putObject({ ...OBJECT, Body }))).message).toContain(
        'has been read already',
      );
      expect(await (await store.getObject(OBJECT)).Body.text()).toBe('meow');
    }
  });

  test.each([undefined, 4, 900_000])(
    'with a failing stream of length %s names its error',
    async (ContentLength) => {
      const Body = createReadStream('/nonexistent/file');
      const failure = await failureOf(store.putObject({ ...OBJECT, Body, ContentLength }));
      expect(failure).toMatchObject({ code: 'ReadError', outcomeUnknown: false, cause: { code: 'ENOENT' } });
    },
  );

  test('in a header of a plain request does not overwrite', async () => {
    await store.putObject({ ...OBJECT, Body: 'meow' });
    const document = JSON.stringify({ ...OBJECT, Body: '' });
    const reply = await request(await fixture.plain(), 's3.putobject', document, { 'If-None-Match': '*' });
    expect(reply.json()).toEqual({
      Code: 'ValidationError',
      Message: expect.stringContaining('IfNoneMatch'),
    });
    expect(await (await store.getObject(OBJECT)).Body.text()).toBe('meow');
  });
});

describe('the outcome of a write', () => {
  test.each([
    [['ServiceUnavailable'], undefined, true],
    [['InternalError'], undefined, true],
    [['SlowDown'], undefined, false],
    [['InsufficientStorage'], undefined, false],
    [['PreconditionFailed'], undefined, false],
    [['ServiceUnavailable', 'PreconditionFailed'], 'auto', true],
  ])('after %j with the key %s is unknown: %s', async (codes, idempotencyKey, outcomeUnknown) => {
    interfere = () => Promise.reject(new S3Error(codes[calls.length - 1]));
    const failure = await failureOf(store.putObject({ ...OBJECT, Body: 'v' }, { idempotencyKey }));
    expect(failure).toMatchObject({ code: codes.at(-1), outcomeUnknown });
    expect(failure.message.endsWith('The write may have taken effect.')).toBe(outcomeUnknown);
  });

  test('is unknown if it is cancelled after sending, and that of a read never is', async () => {
    const outcomes = [];
    for (const method of [store.deleteObject, store.headObject]) {
      const aborter = new AbortController();
      interfere = (call, handler) => (aborter.abort(), handler(call));
      for (const _ of ['after', 'before']) {
        const { code, outcomeUnknown } = await failureOf(method(OBJECT, { signal: aborter.signal }));
        outcomes.push(`${code} ${outcomeUnknown}`);
      }
    }
    expect(outcomes).toEqual(['true', 'false', 'false', 'false'].map((one) => `RequestCanceled ${one}`));
  });
});

describe('cancelling', () => {
  const LENGTH = 64 << 20;
  let [opened, released] = [0, 0];
  beforeEach(() => {
    [opened, released] = [0, 0];
    const piece = Buffer.alloc(1 << 16);
    interfere = async () => {
      opened += 1;
      const next = async () => ({ done: false, value: piece });
      const bytes = { [Symbol.asyncIterator]: () => ({ next, return: async () => void (released += 1) }) };
      return { result: { ETag: '"x-2"' }, body: { lengthBytes: LENGTH, bytes } };
    };
  });
  /** The node would release the stream by itself after 30 seconds. */
  const untilReleased = () => until(() => opened === 1 && released === 1, 10_000);

  test.each([
    ['the signal', (_Body, aborter) => aborter.abort()],
    ['cancel()', (Body) => Body.cancel()],
    ['return()', (Body) => Body[Symbol.asyncIterator]().return()],
    ['close()', () => store.close()],
  ])('by %s releases an unread body, which then fails', async (_name, cancel) => {
    const aborter = new AbortController();
    const { Body } = await store.getObject(OBJECT, { signal: aborter.signal });
    await cancel(Body, aborter);
    await untilReleased();
    expect(await failureOf(Body.bytes())).toMatchObject({ code: 'RequestCanceled' });
    expect(getEventListeners(aborter.signal, 'abort')).toEqual([]);
  });

  test('ends a body that is being read', async () => {
    const aborter = new AbortController();
    const pieces = (await store.getObject(OBJECT, { signal: aborter.signal })).Body[Symbol.asyncIterator]();
    await pieces.next();
    aborter.abort('enough');
    await untilReleased();
    expect(await failureOf(pieces.next())).toMatchObject({ code: 'RequestCanceled', cause: 'enough' });
  });

  test('before the grant tells the node that no body will come', async () => {
    const aborter = new AbortController();
    let failure;
    interfere = (call, handler) => {
      aborter.abort();
      return handler(call).catch((error) => Promise.reject((failure = error)));
    };
    await failureOf(store.putObject({ ...OBJECT, Body: patternBytes(900_000) }, { signal: aborter.signal }));
    await until(() => failure !== undefined, 10_000);
    // Without the message, the node would find out by a probe that the sender is gone.
    expect(failure.code).toBe('RequestTimeout');
  });

  test.each([undefined, 4, 900_000])(
    'ends an upload of length %s whose stream stalls',
    async (ContentLength) => {
      interfere = (call, handler) => handler(call);
      const aborter = new AbortController();
      const Body = new Readable({ read: () => aborter.abort() });
      const call = store.putObject({ ...OBJECT, Body, ContentLength }, { signal: aborter.signal });
      expect(await failureOf(call)).toMatchObject({ code: 'RequestCanceled', outcomeUnknown: false });
      expect(Body.destroyed).toBe(true);
      expect(getEventListeners(aborter.signal, 'abort')).toEqual([]);
    },
  );
});
