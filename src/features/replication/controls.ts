// What operators have requested of replication in the whole cluster: a pause, or a verification.
//
// Requests are stored in a KV bucket that backups omit. The pause is also a metadata record. Replication is
// paused while either says so.

import { present } from '../../base/core/assert.ts';
import type { Expectation, Versioned } from '../../metadata/records/commits.ts';
import { leaseStore, type KvBucket } from '../../net/bus/jetstream/kv-bucket.ts';
import type { RequestOf } from '../../contracts/operations.ts';
import { invalidRequest, S3Error } from '../../contracts/s3-errors.ts';
import { count, fields, firstVersion, flag, list, parsed, text } from '../../contracts/stored-fields.ts';
import type { MetadataPlane } from '../../metadata/metadata-store.ts';
import { HISTORY } from '../../metadata/records/kinds.ts';
import { recordKind, SINGLE } from '../../metadata/records/record-kind.ts';
import { tryCompareAndSet } from '../../metadata/tables/record-table.ts';
import type { LeaderLease } from '../../cluster/election/leader-lease.ts';
import type { Clock } from '../../base/platform/clock.ts';

/** Holds a value while replication is paused. */
const PAUSED_KEY = 'replication-paused';
/** Its revision grows with every request for a verification of everything. */
const VERIFY_KEY = 'replication-doubt';
/**
 * Lists the requests for a verification of one site or bucket. docs/internals/metadata-formats.md has the
 * format.
 */
const SCOPES_KEY = 'replication-scopes';
/** Holds the `Progress`, so that a site that is down does not keep the requests for others unfinished. */
const PROGRESS_KEY = 'replication-verified';
/** A value has at most 4 KiB. */
const SCOPES_MAX = 20;
const SITES_BEHIND_MAX = 40;
const WRITE_TRIES_MAX = 10;
const WRITE_AGAIN_MS = 50;

const PAUSE = recordKind({
  what: 'replication pause',
  prefix: 'replication-pause',
  fields: fields({ paused: flag }, {}),
  inBackups: true,
  onDamage: 'keep-last',
});

/** What a verification covers. Without `site` or `bucket` it covers all of them. */
export interface Scope {
  readonly site?: string;
  readonly bucket?: string;
  /** Replicas are sent even to the bucket that they came from. */
  readonly refill?: boolean;
  /** The site may have been recovered, so it may lack even the versions that came from it. */
  readonly recovered?: boolean;
  /** Only what the site has lost or discarded is sent again. See `mayCheckLosses`. */
  readonly lossesOnly?: boolean;
}

/** The requests up to `request` are done, except at the sites in `behind`, which have their own numbers. */
export interface Progress {
  readonly request: number;
  readonly behind: readonly { readonly site: string; readonly request: number }[];
}

export const NO_PROGRESS: Progress = { request: 0, behind: [] };
const progressFields = fields(
  { v: firstVersion, request: count, behind: list(fields({ site: text, request: count }, {})) },
  {},
);

/** `request` grows with every request. A request is done once it or a later one is. */
export type Verification = Scope & { readonly request: number };

export interface ControlState {
  /** Identifies the last request for a verification; 0 if there was none. */
  readonly verifyRequest: number;
  /** May include some that are done. */
  readonly verifications: readonly Verification[];
  readonly progress: Progress;
}

type Values = Pick<KvBucket, 'read' | 'write'>;
type Metadata = Pick<MetadataPlane, 'records' | 'members'>;
type Stored = Versioned<Uint8Array> | undefined;

export class Controls {
  readonly #values: Values;
  readonly #clock: Clock;
  readonly #lease: Pick<LeaderLease, 'position'>;
  readonly #metadata: Metadata;

  /** The position of `lease` is the last request that is done. */
  constructor(values: Values, clock: Clock, lease: Pick<LeaderLease, 'position'>, metadata: Metadata) {
    this.#values = values;
    this.#clock = clock;
    this.#lease = lease;
    this.#metadata = metadata;
  }

  /**
   * The id of the last change of history. It leaves out the restores that only a succession record tells of,
   * because an upgrade must not start a verification.
   */
  get recordedHistory(): string | undefined {
    return this.#metadata.records(HISTORY).get(SINGLE)?.id;
  }

  async read(): Promise<ControlState> {
    const scopes = await this.#get(SCOPES_KEY);
    const verify = await this.#get(VERIFY_KEY);
    // A request that arrived between the reads must not count as done together with a later one.
    if ((await this.#get(SCOPES_KEY))?.revision !== scopes?.revision) return this.read();
    const verifications = [{ request: verify?.revision ?? 0 }, ...verificationsIn(scopes)];
    const verifyRequest = Math.max(...verifications.map(({ request }) => request));
    const progress = parsed(progressFields, (await this.#get(PROGRESS_KEY))?.record) ?? NO_PROGRESS;
    return { verifyRequest, verifications, progress };
  }

  /** Reads the record from the local view, so the caller passes a metadata barrier first. */
  async isPaused(): Promise<boolean> {
    const isRequested = isSet(await this.#get(PAUSED_KEY));
    if (this.#metadata.records(PAUSE).get(SINGLE)?.paused === true) return true;
    // The pause was requested below cluster version 4, or its node stopped before it was recorded.
    if (isRequested) await this.#recordPause();
    return isRequested;
  }

  async request({ action, refill }: RequestOf<'AdminReplication'>): Promise<void> {
    if (refill !== undefined && action !== 'verify')
      throw invalidRequest('`refill` needs the action `verify`.');
    if (action === 'verify' && refill === undefined) await this.#write(VERIFY_KEY, 'requested');
    if (action === 'pause' || action === 'resume') {
      await this.#write(PAUSED_KEY, action === 'pause' ? 'paused' : '');
      await this.#recordPause();
    }
    if (refill !== undefined && !(await this.#addScope({ ...refill, refill: true })))
      throw invalidRequest(
        `${SCOPES_MAX} refills or verifications are unfinished. Wait for them, then refill a whole site at once.`,
      );
  }

  /** Requests a verification of `scope`. If too many are unfinished, it covers its site, or everything. */
  async verify(scope: Scope): Promise<void> {
    const { bucket: _bucket, ...wholeSite } = scope;
    if ((await this.#addScope(scope)) || (await this.#addScope(wholeSite))) return;
    await this.request({ action: 'verify' });
  }

  /** Like `read`, without the requests that are done everywhere by the leader's last checkpoint. */
  async unfinished(): Promise<Omit<ControlState, 'verifyRequest'>> {
    const { sequence: done } = await this.#lease.position();
    const { verifications, progress } = await this.read();
    return { verifications: verifications.filter(({ request }) => request > done), progress };
  }

  /** With too many sites behind, the requests stay unfinished for all. */
  async noteProgress(progress: Progress): Promise<void> {
    if (progress.behind.length > SITES_BEHIND_MAX) return;
    const value = Buffer.from(JSON.stringify({ v: 1, ...progress }));
    await this.#change(PROGRESS_KEY, (kept) =>
      isSet(kept) && value.equals(kept.record) ? undefined : value,
    );
  }

  /**
   * Copies the key into the record. Each attempt reads the key, and the first one writes even an unchanged
   * record, so that a slow node with an older request has a conflict.
   */
  #recordPause(): Promise<void> {
    let attempts = 0;
    return this.#metadata.records(PAUSE).change(SINGLE, async (before) => {
      const paused = isSet(await this.#get(PAUSED_KEY));
      attempts += 1;
      return attempts > 1 && before?.paused === paused ? before : { v: 1, paused };
    });
  }

  /** Returns false if the list is full. */
  async #addScope(scope: Scope): Promise<boolean> {
    const { sequence: done } = await this.#lease.position();
    const { progress } = await this.read();
    const isDone = ({ request, site }: Verification): boolean =>
      request <= (site === undefined ? done : Math.max(done, doneAt(progress, site)));
    return this.#change(SCOPES_KEY, (kept) => {
      const others = verificationsIn(kept).filter((it) => !isDone(it) && !isPartOf(it, scope));
      if (others.length >= SCOPES_MAX) return undefined;
      return Buffer.from(JSON.stringify({ v: 1, scopes: [...others, scope] }));
    });
  }

  /**
   * All nodes receive a request at the same time. The first one writes it, and the others accept that write.
   * An empty value deletes the key.
   */
  async #write(key: string, value: string): Promise<void> {
    let first: number | undefined;
    await this.#change(key, (kept) => {
      const revision = kept?.revision ?? 0;
      first ??= revision;
      const isDone = value === '' ? !isSet(kept) : isSet(kept) && revision > first;
      return isDone ? undefined : Buffer.from(value);
    });
  }

  /** Returns false if `edit` returned undefined, which writes nothing. */
  async #change(key: string, edit: (kept: Stored) => Uint8Array | undefined): Promise<boolean> {
    const store = leaseStore(this.#values, key);
    const write = async (value: Uint8Array | undefined, expected: Expectation) => {
      const revision = typeof expected === 'object' ? expected.revision : undefined;
      const outcome = await store.put(present(value, 'the new value'), revision);
      if (outcome.kind === 'conflict') await this.#clock.sleep(WRITE_AGAIN_MS);
      return outcome;
    };
    const change = await tryCompareAndSet(
      { triesMax: WRITE_TRIES_MAX, read: () => store.get(), write },
      (kept) => edit(kept) ?? kept?.record,
    );
    if (change !== undefined) return change.revision !== undefined;
    throw new S3Error(
      'ServiceUnavailable',
      'Other requests keep changing the state of replication. Try again.',
    );
  }

  #get(key: string): Promise<Stored> {
    return leaseStore(this.#values, key).get();
  }
}

function isSet(stored: Stored): stored is NonNullable<Stored> {
  return stored !== undefined && stored.record.length > 0;
}

/** The last entry has no `request`, because that is the revision of the value itself. */
function verificationsIn(stored: Stored): readonly Verification[] {
  if (!isSet(stored)) return [];
  const { v, scopes } = JSON.parse(Buffer.from(stored.record).toString('utf8')) as {
    readonly v: number;
    readonly scopes: readonly Partial<Verification>[];
  };
  return v === 1 ? scopes.map((scope) => ({ request: stored.revision, ...scope })) : [];
}

function isPartOf(part: Scope, whole: Scope): boolean {
  const isSameKind = (['refill', 'recovered', 'lossesOnly'] as const).every(
    (kind) => part[kind] === whole[kind],
  );
  return isSameKind && part.site === whole.site && part.bucket === (whole.bucket ?? part.bucket);
}

export function doneAt({ request, behind }: Progress, site: string): number {
  return behind.find((one) => one.site === site)?.request ?? request;
}

/** The requests that a site has not finished for one bucket, or for any. */
export function unfinishedAt(
  { verifications, progress }: Omit<ControlState, 'verifyRequest'>,
  site: string,
  bucket?: string,
): readonly Verification[] {
  return verifications.filter(
    (it) =>
      it.request > doneAt(progress, site) &&
      (it.site ?? site) === site &&
      (bucket === undefined || (it.bucket ?? bucket) === bucket),
  );
}
