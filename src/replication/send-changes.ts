// What was changed of a version after it was made, on its way to a site that has the bytes: tags, access control list, retention, legal
// hold, each as S3 has it.

import { createHash } from 'node:crypto';
import { cannedAcl, GROUP_URIS, OBJECT_CANNED_ACLS } from '../auth/acl.ts';
import type { AclRecord } from '../contracts/acl-record.ts';
import type { ObjectRecord, RevisedProperty } from '../contracts/records.ts';
import { once } from '../core/body.ts';
import { document, element, leaf } from '../gateway/xml.ts';
import type { RemoteBucket, SiteAnswer, SiteRefusal } from './remote-site.ts';

export interface ChangedVersion {
  readonly to: RemoteBucket;
  readonly key: string;
  /** What it is called there; undefined: it is the only one. */
  readonly versionId: string | undefined;
  readonly record: Omit<ObjectRecord, 'blobs' | 'parts'>;
  /** Account of the bucket here. */
  readonly bucketOwner: string;
}

type Request = Parameters<RemoteBucket['send']>[0];
type Change = Pick<Request, 'method' | 'query' | 'headers'> & { readonly text?: string };

/** Resolves with the first refusal; undefined: all of them are there. */
export async function sendChanges(
  version: ChangedVersion,
  names: readonly RevisedProperty[],
): Promise<SiteRefusal | undefined> {
  for (const name of names) {
    const change = changeOf(version, name);
    const answer = await send(version, change, version.record.revised?.[name]);
    // Where the owner of a bucket owns all in it, lists say nothing: AWS leaves them out too.
    const isMeaningless = answer.kind === 'refused' && answer.reason === 'AccessControlListNotSupported';
    if (answer.kind === 'refused' && !isMeaningless) return answer;
  }
  return undefined;
}

function send(
  { to, key, versionId }: ChangedVersion,
  { method, query, headers: more, text }: Change,
  changedAt: string | undefined,
): Promise<SiteAnswer> {
  const bytes = Buffer.from(text ?? '');
  return to.send({
    method,
    key,
    query: { ...query, ...(versionId !== undefined && { versionId }) },
    headers: {
      ...more,
      ...(changedAt !== undefined && { 'x-predastore-replica-modified': changedAt }),
      ...(text !== undefined && { 'content-md5': createHash('md5').update(bytes).digest('base64') }),
    },
    body: { lengthBytes: bytes.length, bytes: once(bytes) },
  });
}

function changeOf({ record, bucketOwner }: ChangedVersion, name: RevisedProperty): Change {
  switch (name) {
    case 'tags':
      return tagChange(record.tags ?? {});
    case 'retention': {
      const { mode, until } = record.retention ?? {};
      const text = document('Retention', leaf('Mode', mode), leaf('RetainUntilDate', until));
      const headers = { 'x-amz-bypass-governance-retention': 'true' };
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

const URIS = new Map([...GROUP_URIS].map(([uri, group]) => [group, uri]));
const HEADERS = {
  FULL_CONTROL: 'x-amz-grant-full-control',
  READ: 'x-amz-grant-read',
  WRITE: 'x-amz-grant-write',
  READ_ACP: 'x-amz-grant-read-acp',
  WRITE_ACP: 'x-amz-grant-write-acp',
} as const;

/** By name where it has one, because owners differ from site to site; else grant by grant, to accounts that both sites must know. */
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
    const uri = URIS.get(to);
    const grantee = uri === undefined ? `id="${to}"` : `uri="${uri}"`;
    const header = HEADERS[may];
    headers[header] = headers[header] === undefined ? grantee : `${headers[header]}, ${grantee}`;
  }
  return headers;
}
