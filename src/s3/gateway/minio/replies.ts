// Implements the replies of `[s3] minio_dialect`, where MinIO's SDKs fail on those of AWS.

import type { OperationName } from '../../../contracts/operations.ts';
import type { GatewayReply } from '../operation.ts';
import { leaf } from '../xml.ts';

export function minioReply(name: OperationName, reply: GatewayReply): GatewayReply {
  // minio-js treats 204 as an error.
  if (name === 'PutBucketTagging') return { ...reply, status: 200 };
  // minio-java 8.5 refuses this element, whose absence means the same.
  if (name === 'GetBucketEncryption')
    return { ...reply, xml: String(reply.xml).replace(leaf('BucketKeyEnabled', false), '') };
  return reply;
}
