// The request headers of a copy: content headers, user metadata, tags, storage class, lock and encryption.
// The ACL is sent afterwards (send-changes.ts).

import type { ReplicationRule } from '../../contracts/bucket-settings.ts';
import type { BucketRecord, ObjectRecord } from '../../contracts/records.ts';
import { REPLICA_SOURCES_MAX } from '../../contracts/replica.ts';
import { digestInEtag } from '../../base/core/etag.ts';
import { sendableMetadata, sendableText } from '../../s3/gateway/header-text.ts';

type Version = Omit<ObjectRecord, 'blobs' | 'parts'>;
type IdentifiedVersion = Version & { readonly versionId: string };
type Headers = Readonly<Record<string, string>>;

export function headersOf(record: Version, { Destination }: ReplicationRule): Headers {
  const { StorageClass = record.storageClass, EncryptionConfiguration } = Destination;
  const { headers, meta, tags = {}, websiteRedirect, retention, legalHold, kms } = record;
  const tagging = new URLSearchParams(Object.entries(tags)).toString();
  const texts: Readonly<Record<string, string | undefined>> = {
    ...headers,
    'x-amz-tagging': tagging === '' ? undefined : tagging,
    'x-amz-storage-class': StorageClass,
    'x-amz-website-redirect-location': websiteRedirect,
    'x-amz-object-lock-mode': retention?.mode,
    'x-amz-object-lock-retain-until-date': retention?.until,
    'x-amz-object-lock-legal-hold': legalHold,
    'x-amz-server-side-encryption': kms?.algorithm,
    'x-amz-server-side-encryption-aws-kms-key-id': kms && EncryptionConfiguration?.ReplicaKmsKeyID,
  };
  const sent: Record<string, string> = {};
  for (const [name, text] of Object.entries(texts)) if (text !== undefined) sent[name] = sendableText(text);
  for (const [name, text] of Object.entries(meta)) sent[`x-amz-meta-${name}`] = sendableMetadata(text);
  return sent;
}

/** The digests against which the destination checks the body. */
export function digestsOf({ etag, size, checksums = {}, customerKey }: Version): Headers {
  const isMd5 = customerKey === undefined && digestInEtag(etag, size)?.algorithm === 'md5';
  const [first] = Object.entries(checksums);
  return {
    ...(isMd5 && { 'content-md5': Buffer.from(etag, 'hex').toString('base64') }),
    ...(first && { [`x-amz-checksum-${first[0]}`]: first[1] }),
  };
}

/** Another Predastore stores the version under the same id and time. Other stores ignore these headers. */
export function versionHeadersOf(record: IdentifiedVersion, bucket: BucketRecord): Headers {
  const sources = sourcesOf(record, bucket);
  return {
    'x-predastore-replica-version': record.versionId,
    'x-predastore-replica-modified': record.modified,
    ...(record.arrived !== undefined && { 'x-predastore-replica-arrived': record.arrived }),
    ...(sources && { 'x-predastore-replica-sources': sources.join() }),
  };
}

/** Like `versionHeadersOf`, for a version with a body. */
export function replicaHeadersOf(record: IdentifiedVersion, bucket: BucketRecord): Headers {
  return { ...versionHeadersOf(record, bucket), 'x-predastore-replica-etag': record.etag };
}

/** A list without the origin would claim that the origin is known, so an unknown origin gives none. */
function sourcesOf({ replication, sources }: Version, { id }: BucketRecord): readonly string[] | undefined {
  if (replication !== 'REPLICA') return [id];
  return sources && [...sources.slice(0, REPLICA_SOURCES_MAX - 1), id];
}

/** With `AccessControlTranslation` the destination bucket must belong to the account that the rule names. */
export function ownerHeadersOf({ Destination }: ReplicationRule): Headers {
  const { Account, AccessControlTranslation } = Destination;
  return AccessControlTranslation === undefined || Account === undefined
    ? {}
    : { 'x-amz-expected-bucket-owner': Account };
}
