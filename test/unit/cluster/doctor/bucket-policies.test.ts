// Which bucket policies `predastore doctor` reports.

import { expect, test } from '@jest/globals';
import { checkBucketPolicies } from '../../../../src/cluster/doctor/bucket-policies.ts';
import { allow, deny, documentOf } from '../../../support/minio-export.ts';

const READ = allow('GetObject', '*');
const BUCKETS = Object.entries({
  public: [READ, deny('PutObject', '*')],
  guarded: [deny('DeleteBucket', '*')],
  secure: [READ, deny('*', '*', { Bool: { 'aws:SecureTransport': 'false' } })],
  limited: [READ, deny('PutObject', '*', { StringEquals: { 'aws:PrincipalType': 'Anonymous' } })],
  named: [READ, { ...deny('PutObject', '*'), Principal: '222222222222' }],
}).map(([name, statements]) => {
  const policy = JSON.stringify(documentOf(statements.map((one) => ({ Principal: '*', ...one }))));
  return { name, settings: { policy } };
});

test.each([
  [true, 'public, guarded, secure'],
  [false, 'public'],
])("with MinIO's settings %s, it names %s", (replacesMinio, names) => {
  expect(checkBucketPolicies([{ name: 'plain' }, ...BUCKETS], replacesMinio)).toMatchObject([
    { result: 'warning', detail: expect.stringContaining(` in ${names}.`) },
  ]);
});
