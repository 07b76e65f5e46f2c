// Requests that a cluster without faults has to refuse, and that must leave the object as it is.

import type { OperationName } from '../../../../src/contracts/operations.ts';
import { CaseBucket, FailedRequest } from './case-bucket.ts';
import { CUSTOMER_KEY_MARK, keyMembersOf } from './customer-keys.ts';
import type { World } from './world.ts';

export async function sendInvalidRequests(world: World): Promise<void> {
  const bucket = new CaseBucket(world, 'invalid requests');
  const { object } = bucket;
  const key = (number: number, role = '') => keyMembersOf(role, `${number}${CUSTOMER_KEY_MARK}/`);
  const requireRefusal = (name: OperationName, members: object, body?: Buffer) =>
    bucket.send(name, { ...object, ...members }, body).then(
      () => bucket.report(`${name} has accepted ${JSON.stringify(members)}`),
      (error: unknown) => {
        if (!(error instanceof FailedRequest && error.isRefusal)) throw error;
      },
    );
  await bucket.create({});
  const { body } = await bucket.put(key(1));
  const CopySource = `${object.Bucket}/${object.Key}`;
  await bucket.send('CopyObject', { ...object, CopySource, ...key(1, 'CopySource'), ...key(2) });
  await requireRefusal('GetObject', key(1));
  await requireRefusal('PutObject', { ObjectLockLegalHoldStatus: 'ON' }, body);
  await requireRefusal('PutObject', { Bucket: 'absent' }, body);
  await requireRefusal('PutObject', { ExpectedBucketOwner: '0'.repeat(12) }, body);
  const { UploadId } = await bucket.send('CreateMultipartUpload', object);
  const Parts = [{ PartNumber: 1, ETag: `"${'0'.repeat(32)}"`, ChecksumCRC32: 'AAAA' }];
  await requireRefusal('CompleteMultipartUpload', { UploadId, MultipartUpload: { Parts } });
  await bucket.send('AbortMultipartUpload', { ...object, UploadId });
  await bucket.send('GetObject', { ...object, ...key(2) });
  await bucket.send('DeleteObject', object);
}
