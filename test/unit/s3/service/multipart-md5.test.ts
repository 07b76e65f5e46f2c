// A multipart upload whose object gets the ETag of a single PUT, as `predastore put -` requests.

import { createHash, hash, randomBytes } from 'node:crypto';
import { beforeEach, describe, expect, test } from '@jest/globals';
import { bodyOf } from '../../../../src/base/core/body.ts';
import { ObjectBench } from '../../../support/object-bench.ts';
import { benchOn } from '../../../support/service-bench.ts';

const WHERE = { Bucket: 'photos', Key: 'dump' };
const MIB_5 = 5 * 1024 * 1024;

let bench, stores;
beforeEach(async () => {
  stores = new ObjectBench();
  bench = await benchOn(stores);
});

const md5 = (bytes) => hash('md5', bytes);
const upload = async (at, PartNumber, bytes) =>
  (await bench.ask('UploadPart', { ...at, PartNumber }, { body: bodyOf(Buffer.from(bytes)) })).result.ETag;

async function begin(parameters = {}) {
  const { result } = await bench.ask('CreateMultipartUpload', { ...WHERE, ...parameters });
  return { ...WHERE, UploadId: result.UploadId };
}

describe('a completion with FullObjectMD5', () => {
  const complete = async (at, more = {}) =>
    (await bench.ask('CompleteMultipartUpload', { ...at, FullObjectMD5: true, ...more })).result.ETag;

  test('gives the MD5 of the listed parts, also when it is repeated', async () => {
    const [at, first] = [await begin(), randomBytes(MIB_5)];
    const Parts = [
      { PartNumber: 1, ETag: await upload(at, 1, first) },
      { PartNumber: 3, ETag: await upload(at, 3, 'the end') },
    ];
    await upload(at, 2, 'not listed');
    const ETag = `"${md5(Buffer.concat([first, Buffer.from('the end')]))}"`;
    const listed = { MultipartUpload: { Parts } };
    expect([await complete(at, listed), await complete(at, listed)]).toEqual([ETag, ETag]);
    const { result } = await bench.ask('HeadObject', { ...WHERE, PartNumber: 1 });
    expect([result.ETag, result.ContentLength, result.PartsCount]).toEqual([ETag, MIB_5 + 7, undefined]);
  });

  test('never gives the MD5 of a part that was replaced during the read', async () => {
    const at = await begin();
    await upload(at, 1, 'old');
    const { uploads } = stores.metadata;
    const parts = uploads.parts.bind(uploads);
    uploads.parts = async (...asked) => {
      uploads.parts = parts;
      const found = await parts(...asked);
      await upload(at, 1, 'new');
      return found;
    };
    expect(await complete(at)).toBe(`"${md5(Buffer.from(md5('new'), 'hex'))}-1"`);
  });

  test('keeps the usual ETag of an object with its own key', async () => {
    const secret = randomBytes(32);
    const at = {
      SSECustomerAlgorithm: 'AES256',
      SSECustomerKey: secret.toString('base64'),
      SSECustomerKeyMD5: createHash('md5').update(secret).digest('base64'),
    };
    Object.assign(at, await begin(at));
    await upload(at, 1, 'secret');
    expect(await complete(at)).toMatch(/-1"$/);
  });
});
