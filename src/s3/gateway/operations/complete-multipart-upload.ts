// Handles CompleteMultipartUpload. It is a single metadata commit, so the outcome is known before the reply
// begins. AWS, in contrast, may send status 200 and then an error.

import type { RequestOf } from '../../../contracts/operations.ts';
import { invalidArgument, malformedXml } from '../../../contracts/s3-errors.ts';
import { LIST_PARTS_MAX, MULTIPART_PARTS_MAX } from '../../../base/core/limits.ts';
import { nextTurn } from '../../../base/platform/clock.ts';
import { CHECKSUM_KINDS, withoutChecksums } from '../checksum-headers.ts';
import { declaredReply } from '../declared-operation.ts';
import { readXml } from '../document-codec.ts';
import { readFields } from '../field-codec.ts';
import type { GatewayReply, GatewayRequest } from '../operation.ts';
import { type XmlElement } from '../xml.ts';

type Part = NonNullable<
  NonNullable<RequestOf<'CompleteMultipartUpload'>['MultipartUpload']>['Parts']
>[number];

const CHECKSUM_ELEMENTS = CHECKSUM_KINDS.map(({ name }) => `Checksum${name}` as const);

export async function completeMultipartUpload(request: GatewayRequest): Promise<GatewayReply> {
  const fields = readFields(request, 'CompleteMultipartUpload');
  // Checksums in the headers are those of the object, not of this document.
  const options = { headers: withoutChecksums(request.headers) };
  const root = await request.xml('CompleteMultipartUpload', 'CompleteMultipartUpload', options);
  const Parts = readXml(root, parseParts);
  // Reading many parts and sending them on each take tens of milliseconds.
  if (Parts.length > LIST_PARTS_MAX) await nextTurn();
  const parameters = { ...fields, MultipartUpload: { Parts } };
  const { result } = await request.call('CompleteMultipartUpload', parameters);
  return declaredReply('CompleteMultipartUpload', { ...result, Location: request.url });
}

function parseParts(root: XmlElement): Part[] {
  const parts = root.children('Part');
  if (parts.length === 0 || parts.length > MULTIPART_PARTS_MAX)
    throw malformedXml(`List 1 to ${MULTIPART_PARTS_MAX} parts.`);
  return parts.map(parsePart);
}

function parsePart(part: XmlElement): Part {
  const number = part.child('PartNumber')?.text.trim() ?? '';
  const etag = part.child('ETag')?.text.trim() ?? '';
  if (!/^-?\d{1,9}$/.test(number) || etag === '')
    throw malformedXml('Give each Part an ETag and an integer as its PartNumber.');
  const parsed: Part = { PartNumber: Number(number), ETag: etag };
  if (parsed.PartNumber < 1 || parsed.PartNumber > MULTIPART_PARTS_MAX)
    throw invalidArgument('PartNumber must be >= 1', 'PartNumber', number);
  for (const name of CHECKSUM_ELEMENTS) {
    const checksum = part.child(name)?.text.trim();
    if (checksum !== undefined) parsed[name] = checksum;
  }
  // Some clients repeat the size and time that ListParts returned for a part.
  part.leaveOut('Size', 'LastModified');
  return parsed;
}
