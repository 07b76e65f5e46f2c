// The attributes of sessions in policies: Spinifex's principals and earlier releases do not know them.

import { expect, test } from '@jest/globals';
import { evaluate, parseIdentityPolicy } from '../../../../src/auth/policy/document.ts';
import { policyOperations } from '../../../../src/s3/service/policy/operations.ts';

const ACCOUNT = '111122223333';
const SUBJECT = 'id.example.org:sub';
const HOME = `arn:aws:s3:::photos/\${${SUBJECT}}/*`;
const document = (...Statement) => JSON.stringify({ Version: '2012-10-17', Statement });
const ALL = { Effect: 'Allow', Action: 's3:*', Resource: '*' };

test.each([
  [[ALL, { ...ALL, Effect: 'Deny', Resource: HOME }], 'deny'],
  [[ALL, { Effect: 'Deny', Action: 's3:*', NotResource: HOME }], 'deny'],
  [[ALL, { Effect: 'Deny', Action: 's3:*', NotResource: [HOME, 'arn:aws:s3:::photos/*'] }], 'allow'],
  [
    [ALL, { ...ALL, Effect: 'Deny', Condition: { StringEquals: { 'aws:userid': `\${${SUBJECT}}` } } }],
    'deny',
  ],
  [[{ ...ALL, Resource: [HOME, 'arn:aws:s3:::photos/*'] }], 'none'],
  [[{ ...ALL, Resource: `arn:aws:s3:::photos/\${${SUBJECT}, 'cat'}` }], 'none'],
])('for a principal of Spinifex, such a variable stays unsupported: %j', (statements, verdict) => {
  const caller = { accountId: ACCOUNT, arns: [], actsAsAccount: false, ofSpinifex: true };
  const values = (key) => (key === 'aws:userid' ? 'sam' : undefined);
  const question = { action: 's3:getobject', resource: 'arn:aws:s3:::photos/cat', caller, values };
  expect(evaluate(parseIdentityPolicy(document(...statements)), question)).toBe(verdict);
});

test.each([
  { Resource: HOME },
  { Resource: 'arn:aws:s3:::photos/${id.example.org:email}' },
  { Condition: { StringEquals: { [SUBJECT]: 'sam' } } },
])('a bucket policy with %j is refused while a node could not read it', async (more) => {
  const bucket = { name: 'photos', account: ACCOUNT, state: 'active' };
  const { PutBucketPolicy } = policyOperations({
    buckets: { head: async () => bucket },
    identities: { identityOf: () => undefined },
    accounts: { principalOf: () => undefined },
    rateLimits: { admitTo: () => undefined },
    sts: { missingSupport: () => 'Upgrade every node.' },
    snapshots: { historyProblem: () => undefined },
    userKeys: { refuseAsPrincipals: () => undefined },
    everyAccountPrincipals: new Set(),
  });
  const Policy = document({ ...ALL, Principal: { AWS: ACCOUNT }, ...more });
  const call = { context: { accountId: ACCOUNT }, parameters: { Bucket: 'photos', Policy } };
  await expect(PutBucketPolicy(call)).rejects.toMatchObject({
    code: 'MalformedPolicy',
    message: expect.stringContaining('Upgrade every node.'),
  });
});
