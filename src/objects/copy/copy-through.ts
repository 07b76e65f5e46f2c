// Implements CopyObject when a customer key is involved or the source uses a KMS key: the data is read,
// decrypted, encrypted as requested and stored. A copy by reference would keep the key of the source.

import { algorithmOf } from './copy-checksums.ts';
import { putObject } from '../write/put-object.ts';
import { letGo, openSource } from '../read/read-source.ts';
import type { ObjectRecord } from '../../contracts/records.ts';
import type { CopyOutcome, CopyRequest } from '../multipart/multipart-store.ts';
import type { ObjectContext } from '../object-context.ts';
import type { PutRequest } from '../object-store.ts';

export async function copyThrough(
  context: ObjectContext,
  request: CopyRequest,
  signal: AbortSignal,
): Promise<CopyOutcome> {
  const opened = await openSource<never>(context, request.source, () => undefined);
  if (opened.kind !== 'open') return opened;
  const body = { ...opened.body, announced: [], claims: () => [] };
  const put = putObject(context, putOf(request, opened.record), body, signal);
  const outcome = await put.finally(() => letGo(opened));
  if (outcome.kind !== 'stored') return outcome;
  const { record, missingShards } = outcome;
  return { kind: 'copied', record, source: opened.record, missingShards };
}

function putOf(request: CopyRequest, source: ObjectRecord): PutRequest {
  const { bucket, key, conditions, requestId, customerKey } = request;
  const { headers, meta } = request.replace ?? source;
  const tags = request.tags ?? source.tags;
  const checksum = request.checksum ?? algorithmOf(source.checksums);
  return {
    bucket,
    key,
    conditions,
    headers,
    meta,
    properties: { ...request.properties, ...(tags && { tags }) },
    ...(customerKey && { customerKey }),
    ...(checksum && { checksum }),
    note: { kind: 'copied' },
    requestId,
  };
}
