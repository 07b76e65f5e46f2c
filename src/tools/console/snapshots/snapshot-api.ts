// Calls the snapshot operations. An operator sends JSON to AdminSnapshots and sees the whole cluster. A
// tenant sends the operation itself, with parameters in the query and a reply in XML.

import type { ReplyOf, RequestOf } from '../../../contracts/operations.ts';
import type { SnapshotOperation } from '../../../contracts/operations/snapshots.ts';
import type { App } from '../app.ts';
import { decodedKey } from '../s3.ts';
import type { Session } from '../session.ts';
import { parseStrictXml, type Xml } from '../xml.ts';

export type Snapshot = ReplyOf<'CreateSnapshot'>;
export type SnapshotBucket = Snapshot['Buckets'][number];
export type Schedule = ReplyOf<'ListSnapshotSchedules'>['Schedules'][number];

interface Binding {
  readonly method: string;
  readonly subresource: string;
  /** The reply has object keys, which may contain characters that XML cannot. */
  readonly hasKeys?: true;
}

const BINDINGS: Readonly<Record<SnapshotOperation, Binding>> = {
  CreateSnapshot: { method: 'POST', subresource: 'snapshots' },
  ListSnapshots: { method: 'GET', subresource: 'snapshots' },
  DeleteSnapshot: { method: 'DELETE', subresource: 'snapshots' },
  LockSnapshot: { method: 'PUT', subresource: 'snapshot-lock' },
  DiffSnapshots: { method: 'GET', subresource: 'snapshot-diff', hasKeys: true },
  PutSnapshotSchedule: { method: 'PUT', subresource: 'snapshot-schedules' },
  ListSnapshotSchedules: { method: 'GET', subresource: 'snapshot-schedules' },
  DeleteSnapshotSchedule: { method: 'DELETE', subresource: 'snapshot-schedules' },
  RestoreSnapshot: { method: 'POST', subresource: 'restore-snapshot', hasKeys: true },
  ForkBucket: { method: 'POST', subresource: 'fork' },
};

/** Every other query parameter is the name of its member in kebab case. */
const PARAMETERS: Readonly<Record<string, string>> = {
  AllBuckets: 'all',
  BucketName: 'bucket',
  SourceBucket: 'source',
};

/** The elements of replies that are not text, by name. */
const LISTS = new Set(['Snapshots', 'Schedules', 'Buckets', 'Changes', 'Restored', 'Removed', 'Errors']);
const FLAGS = new Set(['Deleted', 'SourceDeleted', 'WasComplete']);
const NUMBER =
  /^(Number|Size|Objects|Bytes|Unchanged|Lost|\w+NotRestored|(Last)?Snapshot|\w+(Count|Seconds))$/;

/** Members that are undefined are not sent. */
type Request<Name extends SnapshotOperation> = {
  readonly [Member in keyof RequestOf<Name>]: RequestOf<Name>[Member] | undefined;
};

export async function callSnapshots<Name extends SnapshotOperation>(
  { session, cluster }: App,
  name: Name,
  request: Request<Name>,
): Promise<ReplyOf<Name>> {
  // The store has checked its reply against the declaration of this type.
  if (cluster === undefined) return (await callAsTenant(session, BINDINGS[name], request)) as ReplyOf<Name>;
  return (await session.admin('AdminSnapshots', { [name]: request }))[name] as ReplyOf<Name>;
}

async function callAsTenant(session: Session, binding: Binding, request: object): Promise<unknown> {
  const { method, subresource, hasKeys } = binding;
  const { Bucket: bucket, ...members } = request as { readonly Bucket?: string };
  const query: Record<string, string> = { [subresource]: '', ...(hasKeys && { 'encoding-type': 'url' }) };
  for (const [name, value] of Object.entries<string | number | boolean | string[] | undefined>(members)) {
    const parameter = PARAMETERS[name] ?? name.replace(/(?<=.)[A-Z]/g, '-$&').toLowerCase();
    if (value !== undefined) query[parameter] = String(value);
  }
  const { text } = await session.s3({ method, query, ...(bucket !== undefined && { bucket }) });
  // A document that is parsed only in part could lose its continuation token.
  return text === '' ? {} : valueOf(parseStrictXml(text));
}

function valueOf({ name, text, children }: Xml): unknown {
  if (LISTS.has(name)) return children.map(valueOf);
  if (children.length > 0) return Object.fromEntries(children.map((child) => [child.name, valueOf(child)]));
  if (FLAGS.has(name)) return text === 'true';
  if (NUMBER.test(name)) return Number(text);
  return name === 'Key' ? decodedKey(text) : text;
}

/** Yields the pages of an operation. The next call is made only when the consumer asks for its page. */
export async function* pagesOf<Page extends { readonly ContinuationToken?: string }>(
  fetchPage: (token: string | undefined) => Promise<Page>,
): AsyncGenerator<Page, void> {
  let token: string | undefined;
  do {
    const page = await fetchPage(token);
    yield page;
    token = page.ContinuationToken;
  } while (token !== undefined);
}

/** Returns the newest first. A snapshot of many buckets spans several pages, and is put together here. */
export async function listSnapshots(
  app: App,
  filter: Request<'ListSnapshots'>,
): Promise<readonly Snapshot[]> {
  const found = new Map<number, Snapshot>();
  const pages = pagesOf((token) =>
    callSnapshots(app, 'ListSnapshots', { ...filter, ContinuationToken: token }),
  );
  for await (const { Snapshots } of pages) {
    for (const snapshot of Snapshots) {
      const earlier = found.get(snapshot.Number)?.Buckets ?? [];
      found.set(snapshot.Number, { ...snapshot, Buckets: [...earlier, ...snapshot.Buckets] });
    }
  }
  return [...found.values()].reverse();
}

export function snapshotTitle({ Number: number, Name: name }: Snapshot): string {
  return name === undefined ? `Snapshot ${number}` : `Snapshot ${number} (${name})`;
}
