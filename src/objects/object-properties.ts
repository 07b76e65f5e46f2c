// Copies the attributes of an object other than its data, headers and user metadata from record to record.

import type { ObjectProperties } from '../contracts/records.ts';

/** The properties of a record, without those that are absent. */
export function propertiesOf(record: ObjectProperties): ObjectProperties {
  const { tags, acl, customerKey, kms, storageClass, websiteRedirect } = record;
  const { retention, legalHold, replication, copies, revised } = record;
  return {
    ...(tags && { tags }),
    ...(acl && { acl }),
    ...(customerKey && { customerKey }),
    ...(kms && { kms }),
    ...(storageClass !== undefined && { storageClass }),
    ...(websiteRedirect !== undefined && { websiteRedirect }),
    ...(retention && { retention }),
    ...(legalHold && { legalHold }),
    ...(replication && { replication }),
    ...(copies && { copies }),
    ...(revised && { revised }),
  };
}
