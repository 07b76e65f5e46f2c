// Fills and reads the buckets of both sides of an import, through the AWS SDK.

import { execFile } from 'node:child_process';
import { createHash, randomBytes } from 'node:crypto';
import { promisify } from 'node:util';
import * as sdk from '@aws-sdk/client-s3';
import { expect } from '@jest/globals';
import { documentedCommands } from './documented-commands.ts';

export const callsOf = (client) => (name, input) => client.send(new sdk[`${name}Command`](input));
export const codeOf = (call) =>
  call.then(
    () => 'ok',
    (error) => error.name,
  );

export async function putParts(call, object, sizes, ChecksumAlgorithm) {
  const { UploadId } = await call('CreateMultipartUpload', {
    ...object,
    ContentType: 'text/x-b',
    ChecksumAlgorithm,
  });
  const Parts = [];
  for (const size of sizes) {
    const PartNumber = Parts.length + 1;
    const part = await call('UploadPart', {
      ...object,
      UploadId,
      PartNumber,
      ChecksumAlgorithm,
      Body: randomBytes(size),
    });
    const member = `Checksum${ChecksumAlgorithm}`;
    Parts.push({ PartNumber, ETag: part.ETag, ...(ChecksumAlgorithm && { [member]: part[member] }) });
  }
  await call('CompleteMultipartUpload', { ...object, UploadId, MultipartUpload: { Parts } });
}

/** The versions and delete markers of a bucket in their order, without the ids that must differ. */
export async function historyOf(call, Bucket) {
  const { Versions = [], DeleteMarkers = [] } = await call('ListObjectVersions', { Bucket });
  return [Versions, DeleteMarkers].map((entries) =>
    entries.map(({ Key, IsLatest, LastModified, ETag, Size, VersionId }) => {
      return { Key, IsLatest, LastModified, ETag, Size, isNull: VersionId === 'null' };
    }),
  );
}

export async function objectOf(call, object) {
  const found = await call('GetObject', object);
  const { ETag, LastModified, ContentType, CacheControl, TagCount } = found;
  // The import adds `mtime` to a copy.
  const Metadata = { mtime: String(LastModified.getTime() / 1000), ...found.Metadata };
  const body = createHash('sha256')
    .update(await found.Body.transformToByteArray())
    .digest('hex');
  return { ETag, LastModified, ContentType, CacheControl, Metadata, TagCount, body };
}

/** The keys that the search of the manual finds on the drives of a MinIO. */
export async function hiddenKeysOf({ directory }, Bucket) {
  const [search] = documentedCommands('migrate-from-minio.md', '7. Copy hidden keys', 2);
  const script = search.replace('/mnt/drive*', 'data*');
  const { stdout, stderr } = await promisify(execFile)('bash', ['-c', script], { cwd: directory });
  expect(stderr).toBe('');
  return stdout
    .split('\n')
    .flatMap((line) => (line.startsWith(`${Bucket}/`) ? line.slice(Bucket.length + 1) : []));
}

export const allowing = (Bucket, keys, Principal = '*') => ({
  Effect: 'Allow',
  Principal,
  Action: ['s3:GetObject', 's3:GetObjectTagging'],
  Resource: keys.map((key) => `arn:aws:s3:::${Bucket}/${key}`),
});
export const setPolicy = (call, Bucket, ...Statement) =>
  call('PutBucketPolicy', { Bucket, Policy: JSON.stringify({ Version: '2012-10-17', Statement }) });

/** The SDK does not know MinIO's excluded prefixes. */
export async function enableVersioningWithExclusions(minio, Bucket) {
  const VersioningConfiguration = { Status: 'Enabled' };
  const command = new sdk.PutBucketVersioningCommand({ Bucket, VersioningConfiguration });
  const excluding = (next) => (call) => {
    const prefixes = '<ExcludedPrefixes><Prefix>tmp/</Prefix></ExcludedPrefixes>';
    call.request.body = call.request.body.replace('</Status>', `$&${prefixes}`);
    return next(call);
  };
  command.middlewareStack.add(excluding, { step: 'build', priority: 'high' });
  await minio.client.send(command);
}
