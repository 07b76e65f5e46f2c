// Recognizes the PUTs of Viperblock that ask for an ETag without MD5 (core/etag.ts).

import type { AnnouncedChecksum, Headers } from './checksum-headers.ts';
import type { S3Client } from './s3-client.ts';

/** The checksum alone is not enough, because AWS's clients send it by default and do read the ETag. */
export function asksToSkipMd5(headers: Headers, checksum: AnnouncedChecksum | undefined): boolean {
  if (headers['x-spinifex-ebs'] !== 'true') return false;
  const isChunked = String(headers['x-amz-content-sha256']).startsWith('STREAMING-');
  return !isChunked && checksum?.kind.algorithm === 'crc64nvme';
}

/** For calls to another node. That may run an earlier version, which refuses `SkipMD5`. */
export function withMd5Always(client: S3Client): S3Client {
  return {
    call: (operation, parameters, options) => {
      Reflect.deleteProperty(parameters, 'SkipMD5');
      return client.call(operation, parameters, options);
    },
  };
}
