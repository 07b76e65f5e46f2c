// Declares the dependencies that all metadata tables share. Each table is an object that a factory function
// returns, and most take their type from that function.

import { METADATA_RETRY_TIMEOUT_MS } from '../../base/core/limits.ts';
import type { Commit, CommitOutcome, Versioned } from '../records/commits.ts';
import type { MetadataLog } from '../log/metadata-log.ts';
import type { RevisionWaiters } from '../log/revision-waiters.ts';
import type { ViewTables } from '../rows/view-tables.ts';
import type { Excerpt } from '../view/listing-excerpt.ts';
import type { ListPage, ListQuery, Page } from '../view/listing.ts';
import type { ListedKeys } from '../view/unwritten-rows.ts';
import type { ViewFeed } from '../log/view-feed.ts';
import type { View } from '../view/view.ts';

export interface TableParts {
  readonly log: MetadataLog;
  readonly view: View;
  /**
   * The record of a subject, with every commit acknowledged before the call; also one that has left the
   * stream.
   */
  readonly read: (subject: string) => Promise<Versioned<Buffer> | undefined>;
  /** Like `read`, but cheaper: it may miss a stored commit that no node has acknowledged or shown yet. */
  readonly readCurrent: TableParts['read'];
  /** The record of a subject as it was last delivered, without a barrier. */
  readonly peek: (subject: string) => Versioned<Buffer> | undefined;
  /** Tells when an upload or one of its parts last changed, and waits for those rows. */
  readonly uploadFeed: Pick<ViewFeed, 'lastChange' | 'position' | 'reachWritten'>;
  /**
   * Resolves when the rows of the view hold every commit acknowledged before the call. Throws when it cannot,
   * or is fenced.
   */
  readonly catchUp: () => Promise<void>;
  /** Scans a page that shows every commit acknowledged before the call, and adds its position. */
  readonly list: <Entry>(keys: ListedKeys, scan: (tables: ViewTables) => Page<Entry>) => Promise<Page<Entry>>;
  /** Like `list` of objects, but returns an excerpt in place of the page if it can. */
  readonly listOrCopy: (query: ListQuery) => Promise<ListPage | Excerpt>;
  /** Waits for delivery, after which small records are in memory. */
  readonly delivered: RevisionWaiters;
}

/** What a reply may reveal. */
export interface Revealed {
  /** The settings of this bucket. It is also the bucket of `keys` and `prefix`. */
  readonly bucket?: string | undefined;
  readonly keys?: readonly string[] | undefined;
  /** Every key with this prefix. */
  readonly prefix?: string | undefined;
  readonly accessKeyId?: string | undefined;
  /** The state of any role, OIDC provider or session. */
  readonly sessions?: boolean;
  /** The state of any KMS key. */
  readonly kmsKeys?: boolean;
  /** The settings of any bucket, and any access key, session or KMS key. */
  readonly settings?: boolean;
}

/** Lets a table wait until no leased read can miss its commit (leases/change-delays.ts). */
export interface CommitDelays {
  noted(revision: number): Promise<void> | undefined;
  wait(revealed: Revealed): Promise<void> | undefined;
}

/** A commit that is in the view when it resolves. */
export async function commitAndAwaitView(
  { log, delivered }: Pick<TableParts, 'log' | 'delivered'>,
  commit: Commit,
): Promise<CommitOutcome> {
  const outcome = await log.commit(commit);
  if (outcome.kind === 'committed') await delivered.reached(outcome.revision, METADATA_RETRY_TIMEOUT_MS);
  return outcome;
}
