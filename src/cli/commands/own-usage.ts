// Fetches the usage of the caller's own buckets for `predastore du --own`, without any cluster key. It uses
// NATS if NATS_URL is set, like the object commands, and otherwise the S3 endpoint, like AWS tools.

import { readFile } from 'node:fs/promises';
import type { Environment, Store } from '../../client/index.ts';
import type { ReplyOf } from '../../contracts/operations.ts';
import { PredastoreError } from '../../core/errors.ts';
import { trustedAuthorities } from '../../platform/trusted-authorities.ts';

type Page = ReplyOf<'ListBucketUsage'>;
type Question = Parameters<Store['listBucketUsage']>[0];

export async function ownUsage(
  bucket: string | undefined,
  environment: Environment,
): Promise<Page['Buckets']> {
  const { ask, close } = environment['NATS_URL'] ? await overNats(environment) : await overHttps(environment);
  const only = bucket === undefined ? {} : { BucketName: bucket };
  try {
    const buckets: Page['Buckets'] = [];
    for (let token: string | undefined = undefined; ;) {
      const page: Page = await ask({ ...only, ...(token !== undefined && { ContinuationToken: token }) });
      buckets.push(...page.Buckets);
      token = page.ContinuationToken;
      if (token === undefined) return buckets;
    }
  } finally {
    await close();
  }
}

interface Way {
  readonly ask: (question: Question) => Promise<Page>;
  readonly close: () => Promise<void> | void;
}

async function overNats(environment: Environment): Promise<Way> {
  const { openStore } = await import('../store/connection.ts');
  const store = await openStore({}, environment);
  return { ask: (question) => store.listBucketUsage(question), close: () => store.close() };
}

async function overHttps(environment: Environment): Promise<Way> {
  const { AWS_ENDPOINT_URL: endpoint, AWS_ACCESS_KEY_ID: accessKeyId } = environment;
  const { AWS_SECRET_ACCESS_KEY: secretAccessKey, AWS_SESSION_TOKEN: sessionToken } = environment;
  if (!endpoint || !accessKeyId || !secretAccessKey || !URL.canParse(endpoint))
    throw new PredastoreError(
      'invalid-config',
      'no credentials found. Set AWS_ENDPOINT_URL, AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or NATS_URL; see predastore du --help',
    );
  const { S3Source } = await import('../store/import/s3-source.ts');
  const caFile = environment['AWS_CA_BUNDLE'];
  const source = new S3Source({
    endpoint: new URL(endpoint),
    region: environment['AWS_REGION'] ?? environment['AWS_DEFAULT_REGION'] ?? 'us-east-1',
    accessKeyId,
    secretAccessKey,
    ...(sessionToken && { sessionToken }),
    authorities: `${await trustedAuthorities()}\n${caFile ? await readFile(caFile, 'utf8') : ''}`,
    connectionsMax: 1,
  });
  return { ask: (question) => source.usage(question), close: () => source.close() };
}
