// A later user of the same name is not the initiator of a multipart upload.

import { readFileSync } from 'node:fs';
import { expect, test } from '@jest/globals';
import { parseIdentityPolicy } from '../../../../src/auth/policy/document.ts';
import { decodeUpload } from '../../../../src/metadata/records/record-codec.ts';
import { ObjectBench } from '../../../support/object-bench.ts';
import { ACCOUNT, benchOn } from '../../../support/service-bench.ts';

const WHERE = { Bucket: 'photos', Key: 'film' };
const WRITER = { principalArn: `arn:aws:iam::${ACCOUNT}:user/writer` };
const Statement = { Effect: 'Allow', Action: 's3:PutObject', Resource: '*' };

test.each([
  ['first', 'ok'],
  ['later', 'AccessDenied'],
])('the %s user of a name gets %s', async (userId, outcome) => {
  const stores = new ObjectBench();
  const user = {
    caller: { accountId: ACCOUNT, arns: [WRITER.principalArn], actsAsAccount: false },
    policies: [parseIdentityPolicy(JSON.stringify({ Version: '2012-10-17', Statement }))],
    userId: 'first',
  };
  const bench = await benchOn(stores, { identities: { identityOf: (_account, arn) => arn && user } });
  const { UploadId } = (await bench.ask('CreateMultipartUpload', WHERE, WRITER)).result;
  const bucket = await bench.buckets.head(WHERE.Bucket);
  const { upload } = await stores.multipart.listParts({ bucket, key: WHERE.Key, uploadId: UploadId }, 0, 1);
  expect(upload.initiatorId).toBe('first');
  user.userId = userId;
  for (const operation of ['ListParts', 'AbortMultipartUpload']) {
    const reply = bench.ask(operation, { ...WHERE, UploadId }, WRITER);
    expect(
      await reply.then(
        () => 'ok',
        ({ code }) => code,
      ),
    ).toBe(outcome);
  }
});

test('a stored id still decodes', () => {
  const stored = readFileSync('test/golden/uploads/upload-v1-initiator-id.json');
  expect(decodeUpload(stored).initiatorId).toBe('PDSU0123456789ABCDEF0123456789ABCDEF');
});
