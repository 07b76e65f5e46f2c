// The client library as another program uses it, over a real nats-server: typed methods, bodies both ways, retries that do
// nothing twice, bodies that go on where they broke off.

import { Readable } from 'node:stream';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from '@jest/globals';
import type { OperationCall, OperationHandler } from '../../../../src/net/bus/rpc/operation.ts';
import { connectStore, type Store } from '../../../../src/net/client/index.ts';
import { operationNames } from '../../../../src/contracts/operations.ts';
import { S3Error } from '../../../../src/contracts/s3-errors.ts';
import { STREAM_CHUNK_BYTES_MAX } from '../../../../src/base/core/limits.ts';
import { BusFixture, inPieces, patternBytes, serve } from '../../../support/bus-fixture.ts';
import { startNats, type TestNats } from '../../../support/nats-server.ts';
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

  test('requires the length of a stream', async () => {
    const Body = Readable.from([Buffer.from('x')]);
    await expect(store.putObject({ Bucket: 'photos', Key: 'k', Body })).rejects.toMatchObject({
      code: 'MissingContentLength',
    });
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
      { Bucket: 'photos', Key: 'big' },
      {
        Bucket: 'photos',
        Key: 'big',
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

  test('resumes inside the requested part', async () => {
    interfere = breaking(1);
    const { Body } = await store.getObject({ Bucket: 'photos', Key: 'big', PartNumber: 1 });
    expect(bytes.equals(await Body.bytes())).toBe(true);
  });

  test('is never joined with bytes of another version', async () => {
    const cut = breaking(1);
    interfere = async (call, handler) => {
      const reply = await cut(call, handler);
      if (calls.length === 1)
        await bench.ask('PutObject', { Bucket: 'photos', Key: 'big' }, { body: 'another' });
      return reply;
    };
    const { Body } = await store.getObject({ Bucket: 'photos', Key: 'big' });
    await expect(Body.bytes()).rejects.toMatchObject({ code: 'ServiceUnavailable', message: 'cut' });
  });

  test('resumes in the original version if the object was overwritten', async () => {
    const VersionId = 'begun';
    const cut = breaking(1);
    interfere = async (call, handler) => {
      if (calls.length === 2) throw new S3Error('PreconditionFailed');
      const { VersionId: _asked, ...parameters } = call.parameters;
      const reply = await cut({ ...call, parameters }, handler);
      return { ...reply, result: { ...reply.result, VersionId } };
    };
    const { Body } = await store.getObject({ Bucket: 'photos', Key: 'big' });
    expect(bytes.equals(await Body.bytes())).toBe(true);
    expect(calls.map(({ parameters }) => parameters['VersionId'])).toEqual([undefined, undefined, VersionId]);
  });

  test('under a KMS key is not compared with its ETag, which is not an MD5', async () => {
    interfere = async (call, handler) => {
      const reply = await handler(call);
      const encrypted = { ETag: `"${'0'.repeat(32)}"`, ServerSideEncryption: 'aws:kms', SSEKMSKeyId: 'key' };
      return { ...reply, result: { ...reply.result, ...encrypted } };
    };
    await bench.ask('PutObject', { Bucket: 'photos', Key: 'cat' }, { body: 'meow' });
    const { Body } = await store.getObject({ Bucket: 'photos', Key: 'cat' });
    expect(await Body.text()).toBe('meow');
  });

  test('that arrives changed is an error', async () => {
    interfere = async (call, handler) => {
      const reply = await handler(call);
      return { ...reply, body: { lengthBytes: 4, bytes: inPieces(Buffer.from('MEOW'), 4) } };
    };
    await bench.ask('PutObject', { Bucket: 'photos', Key: 'cat' }, { body: 'meow' });
    const { Body } = await store.getObject({ Bucket: 'photos', Key: 'cat' });
    await expect(Body.text()).rejects.toMatchObject({ code: 'BadDigest' });
  });
});
