// Who may send the events of a bucket to a webhook.

import { expect, test } from '@jest/globals';
import { parseIdentityPolicy } from '../../../../src/auth/policy/document.ts';
import { ACCOUNT, benchWithBucket } from '../../../support/service-bench.ts';
import { outcomeOf } from '../../../support/service-bench.ts';

const WEBHOOK = 'arn:predastore:webhook:::thumbs';
const principalArn = `arn:aws:iam::${ACCOUNT}:user/u`;
const Statement = [
  { Effect: 'Allow', Action: 's3:*', Resource: '*' },
  {
    Effect: 'Deny',
    Action: 's3:ListBucket',
    Resource: '*',
    Condition: { StringLike: { 's3:prefix': ['', 'secret/*'] } },
  },
];

test.each([
  [WEBHOOK, 'open/', 'ok'],
  [WEBHOOK, '', 'AccessDenied'],
  [WEBHOOK, 'secret/', 'AccessDenied'],
  [WEBHOOK, 'secret%2F', 'AccessDenied'],
  ['arn:minio:sqs::thumbs:webhook', 'open/', 'ok'],
  ['arn:minio:sqs::thumbs:webhook', 'secret/', 'AccessDenied'],
  // A subscriber of these events is authorized when it logs in.
  ['arn:predastore:nats:::events', '', 'ok'],
])(
  'a caller that may not list everything selects %s for the prefix "%s": %s',
  async (QueueArn, Value, expected) => {
    const caller = { accountId: ACCOUNT, arns: [principalArn], actsAsAccount: false };
    const policies = [parseIdentityPolicy(JSON.stringify({ Statement }))];
    const bench = await benchWithBucket({
      identities: { identityOf: (_account, arn) => arn && { caller, policies } },
      webhooks: { arnsFor: () => [WEBHOOK] },
    });
    const Filter = { Key: { FilterRules: [{ Name: 'prefix', Value }] } };
    const NotificationConfiguration = {
      QueueConfigurations: [{ QueueArn, Events: ['s3:ObjectCreated:*'], Filter }],
    };
    const request = { Bucket: 'photos', NotificationConfiguration };
    expect(await outcomeOf(bench.ask('PutBucketNotificationConfiguration', request, { principalArn }))).toBe(
      expected,
    );
  },
);
