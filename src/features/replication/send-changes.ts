// Sends changes of a version's tags, ACL, retention and legal hold to a destination that already has its
// bytes.

import { createHash } from 'node:crypto';
import { cannedAcl, OBJECT_CANNED_ACLS, URI_OF_GROUP } from '../../auth/acl.ts';
import type { AclRecord } from '../../contracts/acl-record.ts';
import type { ObjectRecord, RevisedProperty } from '../../contracts/records.ts';
import { once } from '../../base/core/body.ts';
import { document, element, leaf } from '../../s3/gateway/xml.ts';
import { NOT_IMPLEMENTED, type RemoteBucket, type SiteAnswer, type SiteRefusal } from './remote-site.ts';

export interface ChangedVersion {
  readonly to: RemoteBucket;
  readonly key: string;
  /** The id of the copy. Undefined at a store without versions. */
  readonly versionId: string | undefined;
  readonly record: Omit<ObjectRecord, 'blobs' | 'parts'>;
  /** The account that owns the source bucket. */
  readonly bucketOwner: string;
  /** Whether the change may shorten or remove a GOVERNANCE retention at the destination. */
  readonly mayShorten: boolean;
  /** For these properties, a store that does not implement them has refused the version. */
  readonly required: readonly RevisedProperty[];
}

type Request = Parameters<RemoteBucket['send']>[0];
type Change = Pick<Request, 'method' | 'query' | 'headers'> & { readonly text?: string };

export interface SentChanges {
  /** The first refusal, if any. */
  readonly refusal?: SiteRefusal;
  /** The properties that the store does not implement. */
  readonly unsupported: readonly RevisedProperty[];
}

/** A refused change does not keep the others from being sent. */
export async function sendChanges(
  version: ChangedVersion,
  names: readonly RevisedProperty[],
): Promise<SentChanges> {
  let refusal: SiteRefusal | undefined;
  const unsupported: RevisedProperty[] = [];
  for (const name of names) {
    const change = changeOf(version, name);
    // An original ACL gets the time of the version, so that it cannot replace a later one.
    const answer = await send(version, change, version.record.revised?.[name] ?? version.record.modified);
    if (answer.kind === 'done' || isNeedless(change, answer)) continue;
    if (answer.status === 404) return { refusal: answer, unsupported };
    if (answer.status === NOT_IMPLEMENTED && !version.required.includes(name)) unsupported.push(name);
    else refusal ??= answer;
  }
  return { ...(refusal && { refusal }), unsupported };
}

function isNeedless({ headers }: Change, { status, reason }: SiteRefusal): boolean {
  // A bucket with BucketOwnerEnforced has no ACLs. AWS also replicates to it without them.
  const hasNoAcls = reason === 'AccessControlListNotSupported';
  const isPrivateAnyway = headers?.['x-amz-acl'] === 'private' && status === NOT_IMPLEMENTED;
  return hasNoAcls || isPrivateAnyway;
}

function send(
  { to, key, versionId }: ChangedVersion,
  { method, query, headers: more, text }: Change,
  changedAt: string,
): Promise<SiteAnswer> {
  const bytes = Buffer.from(text ?? '');
  return to.send({
    method,
    key,
    query: { ...query, ...(versionId !== undefined && { versionId }) },
    headers: {
      ...more,
      'x-predastore-replica-modified': changedAt,
      ...(text !== undefined && { 'content-md5': createHash('md5').update(bytes).digest('base64') }),
    },
    body: { lengthBytes: bytes.length, bytes: once(bytes) },
  });
}

function changeOf({ record, bucketOwner, mayShorten }: ChangedVersion, name: RevisedProperty): Change {
  switch (name) {
    case 'tags':
      return tagChange(record.tags ?? {});
    case 'retention': {
      const { mode, until } = record.retention ?? {};
      const text = document('Retention', leaf('Mode', mode), leaf('RetainUntilDate', until));
      const headers = { 'x-amz-bypass-governance-retention': String(mayShorten) };
      return { method: 'PUT', query: { retention: '' }, headers, text };
    }
    case 'legalHold': {
      const text = document('LegalHold', leaf('Status', record.legalHold ?? 'OFF'));
      return { method: 'PUT', query: { 'legal-hold': '' }, text };
    }
    case 'acl':
      return { method: 'PUT', query: { acl: '' }, headers: aclHeadersOf(record.acl, bucketOwner) };
  }
}

function tagChange(tags: Readonly<Record<string, string>>): Change {
  const entries = Object.entries(tags);
  if (entries.length === 0) return { method: 'DELETE', query: { tagging: '' } };
  const set = entries.map(([key, value]) => element('Tag', leaf('Key', key), leaf('Value', value)));
  return { method: 'PUT', query: { tagging: '' }, text: document('Tagging', element('TagSet', ...set)) };
}

const HEADERS = {
  FULL_CONTROL: 'x-amz-grant-full-control',
  READ: 'x-amz-grant-read',
  WRITE: 'x-amz-grant-write',
  READ_ACP: 'x-amz-grant-read-acp',
  WRITE_ACP: 'x-amz-grant-write-acp',
} as const;

/**
 * Prefers a canned ACL, because owners differ between sites. Other grants name accounts that both sites must
 * know.
 */
function aclHeadersOf(acl: AclRecord | undefined, bucketOwner: string): Record<string, string> {
  if (acl === undefined) return { 'x-amz-acl': 'private' };
  const { owner, grants } = acl;
  const wanted = JSON.stringify(grants);
  const name = OBJECT_CANNED_ACLS.find(
    (canned) => JSON.stringify(cannedAcl(canned, owner, bucketOwner).grants) === wanted,
  );
  if (name !== undefined) return { 'x-amz-acl': name };
  const headers: Record<string, string> = {};
  for (const { to, may } of grants) {
    const uri = URI_OF_GROUP.get(to);
    const grantee = uri === undefined ? `id="${to}"` : `uri="${uri}"`;
    const header = HEADERS[may];
    headers[header] = headers[header] === undefined ? grantee : `${headers[header]}, ${grantee}`;
  }
  return headers;
}
