// Sends a version to a destination: a delete marker, one PUT, or a multipart upload.

import { versionName } from '../metadata/subjects.ts';
import { digestsOf, headersOf, replicaHeadersOf, versionHeadersOf } from './copy-headers.ts';
import { WORTH_ASKING_BYTES } from './find-copy.ts';
import { travelsInParts } from './part-plan.ts';
import type { SiteAnswer, SiteRefusal } from './remote-site.ts';
import { sendParts } from './send-parts.ts';
import type { AddressedVersion, CopyParts } from './version-to-copy.ts';

const CUSTOMER_KEY_NEEDED: SiteRefusal = { kind: 'refused', status: 400, reason: 'CustomerKeyNeeded' };

/** Resolves with undefined if the version no longer exists here. */
export async function sendVersion(
  parts: CopyParts,
  version: AddressedVersion,
  signal: AbortSignal,
): Promise<SiteAnswer | undefined> {
  const { bucket, record, key, remote, rule } = version;
  if (record.deleteMarker === true)
    return remote.send({ method: 'DELETE', key, headers: versionHeadersOf(record, bucket) });
  if (record.customerKey !== undefined && record.kms === undefined) return CUSTOMER_KEY_NEEDED;
  const headers = headersOf(record, rule);
  const replica = replicaHeadersOf(record, bucket);
  // A later write can replace the version named `null`. The condition keeps its bytes from being sent under
  // this id.
  const source = { bucket, key, versionId: versionName(record), conditions: { ifMatch: `"${record.etag}"` } };
  if (travelsInParts(record)) {
    const found = await parts.objects.head({ ...source, recordOnly: true });
    if (found.kind !== 'found') return undefined;
    const transfer = { bucketId: bucket.id, key, version: record.versionId, to: rule.Destination.Bucket };
    return sendParts(parts, { to: remote, source, record: found.record, transfer, headers, replica }, signal);
  }
  const put = async (): Promise<SiteAnswer | undefined> => {
    // The replication rule authorizes the decryption.
    const found = await parts.objects.get({ ...source, permitKms: () => Promise.resolve() });
    if (found.kind !== 'found') return undefined;
    const body = parts.bandwidth.throttle(found.body);
    return remote.send({
      method: 'PUT',
      key,
      headers: { ...headers, ...digestsOf(record), ...replica },
      body,
    });
  };
  return record.size < WORTH_ASKING_BYTES ? put() : parts.gate.pass(put);
}
