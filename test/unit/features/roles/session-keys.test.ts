// The attributes of sessions in policies: Spinifex's principals and earlier releases do not know them.

import { expect, test } from '@jest/globals';
import { evaluate, parseIdentityPolicy } from '../../../../src/auth/policy/document.ts';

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
