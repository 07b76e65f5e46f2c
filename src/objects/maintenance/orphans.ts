// Garbage-collects orphans: shards on this node that no record references.
//
// Orphans come from crashes between writing a shard and committing its record, from lost replies, from
// aborted uploads, and from shards that moved to another node. Shards of deleted or replaced objects normally
// go through the reclaim queue (reclaimer.ts). They become orphans if this node was down for so long that it
// missed the change.
//
// Invariants:
//   1. A shard is deleted only after two scans, at least a grace period apart and each on an up-to-date view,
//      found no record that places it on this node. A third check runs just before the deletion, after the
//      write has been marked so that its first record can no longer be committed.
//   2. Nothing is deleted while the view cannot prove that a record is absent (it is fenced, has unreadable
//      records, or follows another stream than the shards were written under), or while there are more
//      orphans than crashes or downtime explain. The collector then adds a hold to the deletion gate.
//      A disk that is added with shards on it may come from another stream, so the check is then repeated.
//      Nothing is deleted either while the gate is closed for another cause.
//   3. Shards in the reclaim queue are left alone.
//   4. A quorum of views confirms that a shard is unreferenced before it is deleted.
//   5. A shard stays while a running read has pinned it: the read may know only its old place.

import { type ShardKey, shardKeyText } from '../../base/core/shard-key.ts';
import { messageOf, PredastoreError } from '../../base/core/errors.ts';
import { writeTimeMs, type WriteId } from '../../base/core/ids.ts';
import type { ReferencedBlob, BlobWalk } from '../../metadata/blobs/blob-walk.ts';
import type { CounterMetric, GaugeMetric } from '../../base/platform/metrics.ts';
import { SHARD_KEYS_PER_REQUEST_MAX, SHARDS_MAX } from '../../base/core/limits.ts';
import { isoTimeMs } from '../../base/core/time-text.ts';
import { hasBytes } from '../../storage/placement/stripes.ts';
import { decodeEmbeddedRecord } from '../write/embedded-record.ts';
import { presencesOf } from '../../storage/shards/shard-presence.ts';
import { classLayoutsOf } from '../../storage/placement/wanted-layout.ts';
import type { MaintenanceContext } from './maintenance-context.ts';
import { rowStateOf } from './shard-state.ts';
import type { ScanThrottle } from '../../base/scheduler/scan-throttle.ts';
import type { Hold } from '../deletion-gate.ts';
import { NEXT_STREAM } from './maintenance-state.ts';

/** Processing a page takes one or two milliseconds. */
const PAGE_KEYS = 50;
/** The maximum number of shards remembered between two checks. Later passes find the rest. */
const SUSPECTS_MAX = 100_000;
const DELETE_KEYS = 500;
/** Shards that are looked up together, so that a large record is read once for all of them. */
const CANDIDATES_MAX = 2_000;
/**
 * Crashes leave a few orphans. More than this number and this fraction of all shards suggests wrong metadata.
 */
const HOLD_SHARDS = 1000;
const HOLD_FRACTION = 0.25;

export const OLDER_THAN_STREAM =
  'unreferenced shards are older than the metadata stream, so they were written under another one';

const INCOMPLETE = 'the metadata is fenced or has a record that cannot be read';
const NO_STREAM = 'the metadata stream has not been seen yet';

export interface OrphanReport {
  readonly running: boolean;
  /** Shards seen in the current pass, or in the last one. */
  readonly shards: number;
  /** Shards that no record referenced at the last check, and whose grace period has not ended. */
  readonly suspects: number;
  readonly collected: number;
  /** Why collection is suspended; empty if it is not. */
  readonly held: string;
  readonly completedMs: number;
}

interface Suspect {
  readonly key: ShardKey;
  readonly sinceMs: number;
}

/** The findings of one scan of the store so far. */
interface Look {
  readonly suspects: Map<string, Suspect>;
  readonly unnamed: UnreferencedWrites;
  /** Shards that some record places on another node. Another record may still place them here. */
  readonly candidates: ShardKey[];
  /** When the stream was created, if it is not known to be that of the shards. Otherwise -Infinity. */
  readonly newStreamMs: number;
  /** Whether an unreferenced shard was written before `newStreamMs`. */
  predatesStream: boolean;
  shards: number;
}

export class Orphans {
  readonly #context: MaintenanceContext;
  readonly #graceMs: number;
  readonly #stopping: AbortSignal;
  readonly #throttle: ScanThrottle;
  readonly #collected: CounterMetric;
  readonly #suspectGauge: GaugeMetric;
  readonly #heldGauge: GaugeMetric;
  #suspects = new Map<string, Suspect>();
  /** The operator has confirmed that the held orphans may be deleted. */
  #accepted = false;
  /** Counts the beginnings and ends of `whileAddingShards`, so it is odd while a disk is being added. */
  #additions = 0;
  #ownHold: Hold | undefined;
  #report: OrphanReport = { running: false, shards: 0, suspects: 0, collected: 0, held: '', completedMs: 0 };

  constructor(
    context: MaintenanceContext,
    options: { readonly graceMs: number; readonly stopping: AbortSignal },
  ) {
    const { metrics } = context;
    this.#context = context;
    context.gate.holdWhile(() => this.#ownHold);
    this.#graceMs = options.graceMs;
    this.#stopping = options.stopping;
    this.#throttle = context.scheduler.scanThrottle(options.stopping);
    this.#collected = metrics.counter('predastore_orphans_collected_total', 'Orphaned shards deleted');
    this.#suspectGauge = metrics.gauge(
      'predastore_orphans_suspects',
      'Unreferenced shards waiting for the grace period to end',
    );
    this.#heldGauge = metrics.gauge(
      'predastore_orphans_held',
      '1 while orphan collection is suspended because the metadata may be incomplete or wrong',
    );
  }

  get report(): OrphanReport {
    return this.#report;
  }

  /** Lets the next pass collect orphans that were held because of their number or their history. */
  accept(): void {
    this.#accepted = true;
    this.#ownHold = undefined;
    this.#context.heldDisks?.accept();
  }

  /**
   * Runs `add`, which brings shards of an unknown history into the store. What was established or accepted
   * about the stream does not cover them. Calls must not overlap.
   */
  async whileAddingShards(add: () => Promise<void>): Promise<void> {
    const { metadata, state } = this.#context;
    this.#additions += 1;
    this.#accepted = false;
    try {
      if ([metadata.blobs.stream, NEXT_STREAM].includes(state.notes.stream))
        await state.update({ stream: '' });
      await add();
    } finally {
      this.#additions += 1;
    }
  }

  /** A caller is waiting for the next pass. */
  expedite(): void {
    this.#throttle.expedite();
  }

  async pass(): Promise<void> {
    const { clock, metadata, state } = this.#context;
    const additions = this.#additions;
    if (additions % 2 === 1) return;
    this.#report = { ...this.#report, running: true, shards: 0 };
    try {
      const held = await this.#reasonToHold();
      if (held !== '') {
        this.#hold(held);
        return;
      }
      await metadata.blobs.catchUp();
      const { stream } = metadata.blobs;
      const sawAllDisks = this.#seesAllDisks();
      const look = await this.#look(state.notes.stream === '' ? isoTimeMs(stream) : -Infinity);
      if (this.#stopping.aborted) return;
      const { suspects } = look;
      const isAccepted = this.#accepted;
      const reason = isAccepted ? '' : await this.#whyImplausible(look);
      if (additions !== this.#additions) return;
      if (reason === '') await this.#adopt(stream, sawAllDisks);
      this.#hold(reason);
      this.#suspects = suspects;
      // There are more orphans than one pass collects, and their space may be needed.
      if (this.#isAdmitted() && suspects.size === SUSPECTS_MAX) this.expedite();
      if (reason === '') await this.#collectDue();
      if (isAccepted) this.#accepted = false;
      this.#suspectGauge.set(this.#suspects.size);
      this.#report = { ...this.#report, suspects: this.#suspects.size, completedMs: clock.nowMs() };
    } finally {
      this.#report = { ...this.#report, running: false };
    }
  }

  #isAdmitted(): boolean {
    return this.#context.gate.admit('orphans') !== undefined;
  }

  #seesAllDisks(): boolean {
    return this.#context.heldDisks?.areAllReadable() ?? true;
  }

  /** A disk that the scan has missed may hold shards of another stream, so the next scan checks again. */
  async #adopt(stream: string, sawAllDisks: boolean): Promise<void> {
    const { state } = this.#context;
    const isProven = this.#accepted || (sawAllDisks && this.#seesAllDisks());
    if (isProven && state.notes.stream === '') await state.update({ stream });
  }

  /**
   * Returns why collection must be suspended, or ''. A different stream needs the operator's confirmation.
   */
  async #reasonToHold(): Promise<string> {
    const { metadata, state, heldDisks } = this.#context;
    const { stream, complete } = metadata.blobs;
    if (!complete) return INCOMPLETE;
    if (stream === '') return NO_STREAM;
    const ofDisks = heldDisks?.reason() ?? '';
    if (ofDisks !== '') return ofDisks;
    const known = state.notes.stream;
    if (known === stream || known === '') return '';
    if (known !== NEXT_STREAM && !this.#accepted) {
      return `the metadata stream was created at ${stream}, but the shards were written under the one of ${known}`;
    }
    await state.update({ stream });
    return '';
  }

  /** Returns why the orphans are implausible, or '' if they are plausible. */
  async #whyImplausible({ unnamed, shards, predatesStream }: Look): Promise<string> {
    if (predatesStream) return OLDER_THAN_STREAM;
    const usualMax = Math.max(HOLD_SHARDS, shards * HOLD_FRACTION);
    if (unnamed.count <= usualMax) return '';
    const finding = `${unnamed.count} of ${shards} shards are referenced by no record`;
    try {
      const kept = await unnamed.keptElsewhere(this.#context);
      return kept > usualMax ? `${finding}: is this the right metadata?` : '';
    } catch (error) {
      return `${finding}, and not every node says whether it has deleted its shards of them: ${messageOf(error)}`;
    }
  }

  /** A hold that is in force already has its own remedy, so the collector adds none beside it. */
  #hold(own: string): void {
    this.#ownHold = undefined;
    const refusal = this.#context.gate.refusalOf('orphans');
    if (refusal === undefined && own !== '') this.#ownHold = holdOf(own);
    const reason = own === '' ? (refusal ?? '') : own;
    if (reason !== '' && reason !== this.#report.held) {
      this.#context.logger.error('orphan collection is suspended', { reason });
    }
    this.#heldGauge.set(reason === '' ? 0 : 1);
    this.#report = { ...this.#report, held: reason };
  }

  async #look(newStreamMs: number): Promise<Look> {
    const { metadata, store } = this.#context;
    const look: Look = {
      suspects: new Map(),
      unnamed: new UnreferencedWrites(),
      candidates: [],
      newStreamMs,
      predatesStream: false,
      shards: 0,
    };
    const walk = metadata.blobs.walk();
    this.#throttle.beginScan();
    try {
      let keys = await store.keys(undefined, PAGE_KEYS);
      while (keys.length > 0 && !this.#stopping.aborted) {
        await this.#lookAt(keys, walk, look);
        look.shards += keys.length;
        this.#report = { ...this.#report, shards: look.shards };
        await this.#throttle.rest();
        keys = await store.keys(keys.at(-1), PAGE_KEYS);
      }
      await this.#judgeCandidates(look);
    } finally {
      walk.close();
    }
    return look;
  }

  async #lookAt(keys: readonly ShardKey[], walk: BlobWalk, look: Look): Promise<void> {
    const { blobs } = this.#context.metadata;
    look.predatesStream ||= keys.some(
      ({ writeId }) => writeTimeMs(writeId) < look.newStreamMs && blobs.stateOf(writeId) === 'unknown',
    );
    const named = new Set<WriteId>();
    for (const key of keys.filter(({ writeId }) => !this.#isYoung(writeId))) {
      const state = blobs.stateOf(key.writeId);
      if (state === 'named') named.add(key.writeId);
      if (state !== 'unknown') continue;
      look.unnamed.add(key);
      this.#suspect(key, look);
    }
    let pages = 0;
    for (const page of walk.around(named)) {
      for (const names of page) look.candidates.push(...(await this.#placedElsewhere(names, keys)));
      if (look.candidates.length >= CANDIDATES_MAX) await this.#judgeCandidates(look);
      pages += 1;
      if (pages > 1 || page.length < named.size) await this.#throttle.rest();
      if (this.#stopping.aborted) return;
    }
  }

  /**
   * The shards of a blob that are stored here although its records place them elsewhere. `keys` is the
   * current page of the store.
   */
  async #placedElsewhere(
    { write, blobs, isOfLargeRecord }: ReferencedBlob,
    keys: readonly ShardKey[],
  ): Promise<readonly ShardKey[]> {
    const { self, store } = this.#context;
    const isElsewhere = ({ writeId, index }: ShardKey): boolean =>
      writeId === write && blobs.every(({ nodes }) => nodes[index] !== self);
    if (!isOfLargeRecord) return keys.filter(isElsewhere);
    if (this.#isYoung(write)) return [];
    // The walk does not report this blob again when the page with its shards comes.
    const stored: ShardKey[] = [];
    for (const index of blobs[0]?.nodes.keys() ?? []) {
      const key = { writeId: write, index };
      if (isElsewhere(key) && (await rowStateOf(store, key)) !== 'absent') stored.push(key);
    }
    return stored;
  }

  async #judgeCandidates(look: Look): Promise<void> {
    const candidates = look.candidates.splice(0);
    if (look.suspects.size >= SUSPECTS_MAX) return;
    for (const key of await this.#unused(candidates)) this.#suspect(key, look);
  }

  #suspect(key: ShardKey, { suspects }: Look): void {
    if (suspects.size >= SUSPECTS_MAX) return;
    const name = shardKeyText(key);
    suspects.set(name, this.#suspects.get(name) ?? { key, sinceMs: this.#context.clock.monotonicMs() });
  }

  /**
   * Skips shards that may still be being written. Safety comes from the two checks, not from clocks, so a
   * write that a wrong clock has dated in the future does not wait for that date.
   */
  #isYoung(writeId: WriteId): boolean {
    return Math.abs(this.#context.clock.nowMs() - writeTimeMs(writeId)) < this.#graceMs;
  }

  /** Those of the shards that no record places on this node, and that do not wait to be reclaimed. */
  async #unused(keys: readonly ShardKey[]): Promise<readonly ShardKey[]> {
    const { metadata, self } = this.#context;
    const uses = await metadata.blobs.usesOf(keys, self);
    return keys.filter((_key, at) => uses[at] === 'unused');
  }

  async #unpinned(keys: readonly ShardKey[]): Promise<readonly ShardKey[]> {
    const pinned = new Set(await this.#context.metadata.pins.pinnedAmong(keys, this.#stopping));
    return keys.filter((key) => !pinned.has(key));
  }

  async #collectDue(): Promise<void> {
    const { clock, metadata } = this.#context;
    if (this.#isAdmitted()) await metadata.blobs.releaseDismissed();
    const due = [...this.#suspects.values()].filter(
      ({ sinceMs }) => clock.monotonicMs() - sinceMs >= this.#graceMs,
    );
    for (let at = 0; at < due.length && !this.#stopping.aborted; at += DELETE_KEYS) {
      const batch = await this.#unpinned(due.slice(at, at + DELETE_KEYS).map(({ key }) => key));
      await metadata.blobs.catchUp();
      if (!metadata.blobs.complete || !this.#isAdmitted()) return;
      const candidates = await this.#unused(batch);
      if (!(await this.#markAsOrphans(candidates))) return;
      const unused = await metadata.confirmUnused(await this.#unused(candidates));
      // A move to this node may have been recorded while the other nodes answered.
      await this.#collect(await this.#unused(unused));
    }
  }

  /**
   * Marks the writes as orphans. A paused writer either commits before the mark, and the next check sees its
   * record, or cannot commit at all. Returns false if the view cannot prove absence.
   */
  async #markAsOrphans(keys: readonly ShardKey[]): Promise<boolean> {
    if (keys.length === 0) return true;
    const { blobs } = this.#context.metadata;
    await blobs.markOrphans([...new Set(keys.map(({ writeId }) => writeId))]);
    await blobs.catchUp();
    return blobs.complete;
  }

  async #collect(keys: readonly ShardKey[]): Promise<void> {
    if (keys.length === 0 || !this.#isAdmitted()) return;
    const removed = await this.#context.store.delete(keys);
    for (const key of keys) this.#suspects.delete(shardKeyText(key));
    this.#collected.add(removed);
    this.#report = { ...this.#report, collected: this.#report.collected + removed };
    this.#context.logger.info('orphaned shards were collected', { shards: removed });
  }
}

/**
 * All later shards of an empty store are written under the current stream. Noting that at the start spares
 * the first scan a comparison of times, which a clock that was set back would mislead.
 */
export async function adoptStreamIfEmpty({
  state,
  store,
  heldDisks,
  metadata,
}: MaintenanceContext): Promise<void> {
  if (state.notes.stream !== '' || (await store.keys(undefined, 1)).length > 0) return;
  if (heldDisks?.areAllReadable() !== false) await state.update({ stream: metadata.blobs.stream });
}

function holdOf(reason: string): Hold {
  const remedy = [INCOMPLETE, NO_STREAM].includes(reason)
    ? 'The log of the node names the cause. When that is gone, run "predastore tasks start orphans".'
    : 'If your buckets list the objects that you expect, run "predastore tasks start orphans --accept".';
  const sentence = reason.charAt(0).toUpperCase() + reason.slice(1) + (reason.endsWith('?') ? '' : '.');
  return { cause: 'orphans', steps: ['orphans'], reason: sentence, remedy };
}

/** The maximum sample size. A full sample has at least half as many writes. */
const SAMPLE_MAX = 512;
/** Each write is queried with every possible shard index. */
const WRITES_AT_ONCE = SHARD_KEYS_PER_REQUEST_MAX / SHARDS_MAX;

/**
 * Samples the writes that no record references, and asks the other nodes whether they still store shards of
 * them. This gives the orphan collector evidence that does not depend on the metadata.
 *
 * Many unreferenced shards have two possible causes. After a long downtime, a node copies a peer's view and
 * never learns which objects were replaced; the other nodes have then deleted their shards of those writes.
 * If the metadata is wrong, they still have them.
 */
class UnreferencedWrites {
  count = 0;
  /** An even sample of all unreferenced writes. */
  #sample: ShardKey[] = [];
  #stride = 1;

  add(key: ShardKey): void {
    if (this.count % this.#stride === 0) this.#sample.push(key);
    this.count += 1;
    if (this.#sample.length < SAMPLE_MAX) return;
    this.#sample = this.#sample.filter((_key, at) => at % 2 === 0);
    this.#stride *= 2;
  }

  /** Estimates how many of the writes belong to existing objects. Rejects if a node cannot answer. */
  async keptElsewhere(context: MaintenanceContext): Promise<number> {
    const { self, ring, objects } = context;
    const others = [...ring.members.keys()].filter((node) => node !== self);
    if (others.length === 0) return this.count;
    let kept = 0;
    for (let at = 0; at < this.#sample.length; at += WRITES_AT_ONCE) {
      const writes = this.#sample.slice(at, at + WRITES_AT_ONCE);
      const keys = writes.flatMap(({ writeId }) =>
        Array.from({ length: SHARDS_MAX }, (_, index) => ({ writeId, index })),
      );
      const answers = await Promise.all(others.map((node) => presencesOf(objects.shards, node, keys)));
      const unsure = others.find((_node, one) => answers[one]?.includes('unknown'));
      if (unsure !== undefined)
        throw new PredastoreError(
          'peer-unreachable',
          `node ${unsure} does not answer, or cannot read a disk`,
        );
      for (const [position, key] of writes.entries()) {
        const first = position * SHARDS_MAX;
        const shards = answers
          .flatMap((held) => held.slice(first, first + SHARDS_MAX))
          .filter((presence) => presence !== 'absent');
        if (shards.length >= (await shardsOfLivingBlob(context, key))) kept += 1;
      }
    }
    return Math.ceil((this.count * kept) / this.#sample.length);
  }
}

/**
 * How many shards on other nodes suggest that a blob still exists. Fewer nodes than its parity were away
 * together with this one. The blob's own code counts, because the cluster's code may have changed since.
 */
async function shardsOfLivingBlob(context: MaintenanceContext, key: ShardKey): Promise<number> {
  const { self, store, objects, logger } = context;
  try {
    const embedded = await store.record(key);
    const blob = embedded && decodeEmbeddedRecord(embedded).record.blobs[0];
    if (blob !== undefined) {
      const others = blob.nodes.filter((node, index) => node !== self && hasBytes(blob, index));
      return Math.min(blob.m, others.length);
    }
  } catch (error) {
    logger.debug('cannot read the embedded record of a shard', { ...key, reason: messageOf(error) });
  }
  return Math.min(1, ...classLayoutsOf(objects.rules).map(({ m }) => m));
}
