// Handles GetObjectAttributes, which returns selected attributes of an object, including its parts.

import type { ReplyOf, RequestOf } from '../../../contracts/operations.ts';
import type { ObjectRecord } from '../../../contracts/records.ts';
import { authorizeBucket, permitOf } from '../access/access.ts';
import { attributeChecksumsOf, partChecksumFieldsOf } from '../objects/checksums.ts';
import { customerKeyOf } from '../encryption/customer-key.ts';
import { mayDecrypt } from '../encryption/kms.ts';
import type { ServiceParts, TypedHandler } from '../handler.ts';
import { requireKey, storageClassOf } from '../objects/object-headers.ts';
import { readErrorOf } from './object-reading.ts';
import { partPagingOf, type PartPaging } from '../multipart/upload-locator.ts';
import { versionFieldOf, versionOf } from '../versioning/version-id.ts';

type Attribute = RequestOf<'GetObjectAttributes'>['ObjectAttributes'][number];
type Facts = Partial<ReplyOf<'GetObjectAttributes'>>;

export function getObjectAttributes(parts: ServiceParts): TypedHandler<'GetObjectAttributes'> {
  return async (request, call) => {
    requireKey(request.Key);
    const paging = partPagingOf(request);
    const action = 's3:GetObjectAttributes';
    const bucket = await authorizeBucket(parts, call, request, action);
    const key = customerKeyOf(request);
    const version = versionOf(request.VersionId);
    const outcome = await parts.objects.head({
      bucket,
      key: request.Key,
      ...version,
      conditions: {},
      permit: permitOf(parts, call, bucket, { action, request }),
      ...key,
    });
    if (outcome.kind !== 'found') throw readErrorOf(outcome, request);
    const object = { bucketName: bucket.name, key: request.Key };
    const isOpen = await mayDecrypt(parts, call, outcome.record, object);
    const record = isOpen ? outcome.record : withoutChecksums(outcome.record);
    const facts = new Set(request.ObjectAttributes);
    const result: ReplyOf<'GetObjectAttributes'> = {
      LastModified: record.modified,
      ...versionFieldOf(record, bucket, request.VersionId),
    };
    for (const attribute of facts) Object.assign(result, factOf(record, attribute, paging));
    return { result };
  };
}

function withoutChecksums({ checksums: _checksums, parts, ...record }: ObjectRecord): ObjectRecord {
  return parts === undefined
    ? record
    : { ...record, parts: parts.map(({ number, size }) => ({ number, size })) };
}

function factOf(record: ObjectRecord, attribute: Attribute, paging: PartPaging): Facts {
  switch (attribute) {
    case 'ETag':
      // AWS leaves the quotes out here.
      return { ETag: record.etag };
    case 'Checksum':
      return record.checksums === undefined ? {} : { Checksum: attributeChecksumsOf(record) };
    case 'ObjectParts':
      return partsOf(record, paging);
    case 'StorageClass':
      return { StorageClass: storageClassOf(record) };
    case 'ObjectSize':
      return { ObjectSize: record.size };
  }
}

function partsOf(record: ObjectRecord, { after, limit }: PartPaging): Facts {
  if (record.parts === undefined) return {};
  const rest = record.parts.filter((part) => part.number > after);
  const page = rest.slice(0, limit);
  const last = page.at(-1);
  return {
    ObjectParts: {
      TotalPartsCount: record.parts.length,
      PartNumberMarker: String(after),
      ...(last === undefined ? {} : { NextPartNumberMarker: String(last.number) }),
      MaxParts: limit,
      IsTruncated: page.length < rest.length,
      Parts: page.map(({ number, size, checksum }) => ({
        PartNumber: number,
        Size: size,
        ...partChecksumFieldsOf(record, checksum),
      })),
    },
  };
}
