// Under pressure, the gateway refuses a request before it checks the signature, unless it names a system key
// or withdraws access.

import {
  DeleteBucketPolicyCommand,
  DeleteBucketTaggingCommand,
  ListBucketsCommand,
  S3Client,
} from '@aws-sdk/client-s3';
import { expect, test } from '@jest/globals';
import { startGateway } from '../../../support/test-gateway.ts';
import { ACCESS_KEY, REGION, SECRET_KEY } from '../../../support/test-signer.ts';

test.each([
  ['another key', SECRET_KEY, 'SlowDown'],
  [ACCESS_KEY, SECRET_KEY, 'served'],
  [ACCESS_KEY, 'a wrong secret', 'SignatureDoesNotMatch'],
])('with the system key "%s", a request signed with "%s" is %s', async (key, secretAccessKey, expected) => {
  const gateway = await startGateway({ pressure: () => 'memory', systemKeys: [key] });
  const credentials = { accessKeyId: ACCESS_KEY, secretAccessKey };
  const s3 = new S3Client({ endpoint: gateway.endpoint, region: REGION, credentials, maxAttempts: 1 });

  const outcome = await s3.send(new ListBucketsCommand({})).then(
    () => 'served',
    (error) => error.name,
  );

  s3.destroy();
  await gateway.close();
  expect(outcome).toBe(expected);
});

test('a revocation passes the gateway, but another change of a bucket does not', async () => {
  const gateway = await startGateway({ pressure: () => 'memory' });
  const credentials = { accessKeyId: ACCESS_KEY, secretAccessKey: 'a wrong secret' };
  const s3 = new S3Client({ endpoint: gateway.endpoint, region: REGION, credentials, maxAttempts: 1 });

  const outcomes = await Promise.all(
    [DeleteBucketPolicyCommand, DeleteBucketTaggingCommand].map((Command) =>
      s3.send(new Command({ Bucket: 'photos' })).catch((error) => error.name),
    ),
  );

  s3.destroy();
  await gateway.close();
  expect(outcomes).toEqual(['SignatureDoesNotMatch', 'SlowDown']);
});

test('an anonymous request is no revocation', async () => {
  const gateway = await startGateway({ pressure: () => 'memory' });

  const reply = await fetch(`${gateway.endpoint}/photos?policy`, { method: 'DELETE' });
  const text = await reply.text();

  await gateway.close();
  expect(text).toContain('<Code>SlowDown</Code>');
});
