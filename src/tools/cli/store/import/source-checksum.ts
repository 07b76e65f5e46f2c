// Reads the checksum that the source has for an object, and compares it with that of the copy.

import type { IncomingHttpHeaders } from 'node:http';
import { operations } from '../../../../contracts/operations.ts';
import type { MethodInput } from '../../../../net/client/index.ts';
import { headerValue } from '../../../../s3/gateway/header-text.ts';

type Algorithm = NonNullable<MethodInput<'CreateMultipartUpload'>['ChecksumAlgorithm']>;
type Member = `Checksum${Algorithm}`;

export interface SourceChecksum {
  readonly algorithm: Algorithm;
  readonly member: Member;
  /** Base64, without the number of parts. */
  readonly digest: string;
  /** A composite checksum is a digest of the digests of the parts. */
  readonly type: 'FULL_OBJECT' | 'COMPOSITE';
}

const PREFIX = 'x-amz-checksum-';
const COUNT_OF_PARTS = /-\d+$/;
/** `ChecksumCRC32` and the like, each with its header. */
const CHECKSUM_HEADERS = Object.entries(operations.PutObject.request.parts.members ?? {}).flatMap(
  ([member, { place }]) =>
    place.header?.startsWith(PREFIX) === true ? [[member, place.header] as const] : [],
);

/** Some stores name no type, and some omit the number of parts. */
export function checksumOf(headers: IncomingHttpHeaders): SourceChecksum | undefined {
  const found = CHECKSUM_HEADERS.find(([, header]) => Boolean(headers[header]));
  if (found === undefined) return undefined;
  const algorithm = found[0].slice('Checksum'.length) as Algorithm;
  const value = String(headers[found[1]]);
  const type = headerValue(headers, `${PREFIX}type`);
  const hasParts = algorithm !== 'CRC64NVME' && headers.etag?.includes('-') === true;
  const isComposite = COUNT_OF_PARTS.test(value) || (type === undefined ? hasParts : type !== 'FULL_OBJECT');
  return {
    algorithm,
    member: `Checksum${algorithm}`,
    digest: value.replace(COUNT_OF_PARTS, ''),
    type: isComposite ? 'COMPOSITE' : 'FULL_OBJECT',
  };
}

export type Checksums = Readonly<Partial<Record<Member, string | undefined>>>;

/** `stored` is the reply to the write of the copy. */
export function isChecksumDropped(checksum: SourceChecksum | undefined, stored: Checksums): boolean {
  return checksum !== undefined && stored[checksum.member]?.replace(COUNT_OF_PARTS, '') !== checksum.digest;
}
