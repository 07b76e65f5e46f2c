// The SDK's clients of IAM, STS and S3 for one caller at the first node. They try once.

import { IAM } from '@aws-sdk/client-iam';
import { S3 } from '@aws-sdk/client-s3';
import { STS } from '@aws-sdk/client-sts';
import { TEST_REGION } from '../cluster.ts';

export function awsClientsOf(cluster, credentials) {
  const { requestHandler } = cluster.s3(1).config;
  const options = {
    endpoint: cluster.endpoint(1),
    region: TEST_REGION,
    credentials,
    requestHandler,
    maxAttempts: 1,
  };
  const s3 = new S3({ ...options, forcePathStyle: true });
  return { id: credentials.accessKeyId, iam: new IAM(options), sts: new STS(options), s3 };
}
