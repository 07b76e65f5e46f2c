// What travels beside the bytes of a version: content headers, user metadata, tags, storage class, locks and the wish for a key of the
// cluster.
//
// Access control lists follow (send-changes.ts).

import type { ReplicationRule } from '../contracts/bucket-settings.ts';
import type { ObjectRecord } from '../contracts/records.ts';
import { sendableMetadata, sendableText } from '../gateway/header-text.ts';

type Version = Omit<ObjectRecord, 'blobs' | 'parts'>;
type Headers = Readonly<Record<string, string>>;

const MD5_TEXT = /^[0-9a-f]{32}$/;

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

/** So the other site proves that it got what lies here. */
export function digestsOf({ etag, checksums = {}, customerKey }: Version): Headers {
  const isPlain = customerKey === undefined && MD5_TEXT.test(etag);
  const [first] = Object.entries(checksums);
  return {
    ...(isPlain && { 'content-md5': Buffer.from(etag, 'hex').toString('base64') }),
    ...(first && { [`x-amz-checksum-${first[0]}`]: first[1] }),
  };
}

/** Makes it the same version at another Predastore; other stores do not look at it. */
export function replicaHeadersOf({ versionId, modified }: Version): Headers {
  if (versionId === undefined) return {};
  return { 'x-predastore-replica-version': versionId, 'x-predastore-replica-modified': modified };
}

/** With an owner of its own the bucket there has to be that owner's. */
export function ownerHeadersOf({ Destination }: ReplicationRule): Headers {
  const { Account, AccessControlTranslation } = Destination;
  return AccessControlTranslation === undefined || Account === undefined
    ? {}
    : { 'x-amz-expected-bucket-owner': Account };
}
