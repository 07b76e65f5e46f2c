// Compares two inspections: no object's bytes may survive fewer failures than before.
//
// The bytes of an object are followed by their position in it, so through re-encoding, re-encryption and the
// merges of appends. A record that is new is compared with the records that held the same bytes, so after a
// rename, a copy or a completed upload. Bytes that no record held before must have the write floor, and
// a copy in another class must have the parity of that class. A restore may take a record back to an earlier
// state, but must not give it weaker bytes or a weaker class that it never had.
//
// Protection may fall only as far as declared faults explain, or to a complete blob with the layout that the
// object's own storage class asks for. A merge may also fill shards that were empty.

import type { BlobRecord, ObjectRecord } from '../../../src/contracts/records.ts';
import type { ClassHistory } from './class-history.ts';
import type { DeclaredFaults } from './declared-faults.ts';
import { areSame, hasLeft, type HeldBytes, type Inspection } from './inspection.ts';
import type { ShardHistory } from './shard-history.ts';
import type { Holder } from './stored-records.ts';
import { blobOf, blobText, holderText, survivalAt, UNITS, type Blob, type Shard } from './survival.ts';

type ByOrigin = ReadonlyMap<string, readonly { readonly holder: Holder; readonly blob: Blob }[]>;

export interface Comparison {
  readonly before: Inspection;
  readonly beforeMs: number;
  readonly after: Inspection;
  readonly faults: DeclaredFaults;
  readonly classes: ClassHistory;
  /** The records do not continue the earlier ones, as after a restore. */
  readonly isRestored: boolean;
  /** No two contents have the same size, so a copy onto itself can be told from a new upload. */
  readonly hasUniqueSizes?: boolean | undefined;
  /** The records and the shards were read at the same instant. */
  readonly isAtomic?: boolean | undefined;
  /** As of `before`. */
  readonly history: ShardHistory;
}

export function protectionProblems(comparison: Comparison): readonly string[] {
  const { before, after } = comparison;
  if (before.objects === after.objects) return [];
  const check = new ProtectionCheck(comparison);
  const earlier = new Map(before.objects.map((object) => [object.holder.id, object]));
  return after.objects.flatMap((object) => {
    const old = earlier.get(object.holder.id);
    const isUnchanged = old !== undefined && areSame(old.blobs, object.blobs);
    return [...(isUnchanged ? [] : check.problemsOf(object, old)), ...check.classProblemsOf(object, old)];
  });
}

class ProtectionCheck {
  readonly #at: Comparison;
  #byOrigin: ByOrigin | undefined;

  constructor(comparison: Comparison) {
    this.#at = comparison;
  }

  problemsOf({ holder, blobs }: HeldBytes, old: HeldBytes | undefined): readonly string[] {
    const continued = old !== undefined && this.#hasBytesOf(old.holder, holder) ? old : undefined;
    let end = 0;
    return blobs.flatMap((blob) => {
      const start = end;
      end += blob.record.size;
      const replaced = blobsBetween(continued?.blobs ?? [], start, end);
      const problems =
        replaced.length === 0
          ? [this.#problemOfNew(holder, blob)]
          : replaced.map((one) => this.#problemBetween(holder, one, blob));
      const [problem] = problems.filter((text) => text !== undefined);
      return problem === undefined ? [] : `${holderText(holder)}, bytes ${start} to ${end}: ${problem}`;
    });
  }

  classProblemsOf({ holder }: HeldBytes, old: HeldBytes | undefined): readonly string[] {
    const { classes, history, isRestored } = this.#at;
    if (!isRestored || old === undefined || !continues(old.holder.record, holder.record)) return [];
    const [was, now] = [old.holder, holder].map(({ storageClass }) => classes.current(storageClass)?.m ?? 0);
    if (now >= was || history.hasHadClass(holder)) return [];
    return [`${holderText(holder)}: a restore has given it a weaker class, which it never had`];
  }

  #hasBytesOf(old: Holder, holder: Holder): boolean {
    if (continues(old.record, holder.record)) return true;
    const { hasUniqueSizes, history } = this.#at;
    const [earlier, later] = [old.record, holder.record] as ObjectRecord[];
    // These may be a repeated request, a completed upload, or a restored version or snapshot.
    const mayBeOther =
      earlier.request === later.request ||
      later.upload !== undefined ||
      holder.versionId !== undefined ||
      later.blobs.some((blob) => this.#sourcesOf(blob).length > 0);
    return (
      hasUniqueSizes === true && earlier.size === later.size && !mayBeOther && history.isOnlyOfItsSize(holder)
    );
  }

  #sourcesOf(record: BlobRecord) {
    this.#byOrigin ??= blobsByOrigin(this.#at.before);
    return this.#byOrigin.get(originOf(record)) ?? [];
  }

  #problemOfNew(holder: Holder, blob: Blob): string | undefined {
    const sources = this.#sourcesOf(blob.record);
    if (sources.length === 0) return this.#floorProblem(holder, blob);
    // Any of them may have been the source.
    const problems = sources.map((source) => this.#problemBetween(holder, source.blob, blob));
    return problems.includes(undefined) ? this.#parityProblem(holder, blob) : problems[0];
  }

  /** An object that changes its own class keeps its bytes until they have moved, and so do its copies. */
  #parityProblem(holder: Holder, blob: Blob): string | undefined {
    const { classes, history, after, beforeMs } = this.#at;
    const promised = classes.leastParity(holder.storageClass, beforeMs, history.emptyMs);
    const isCopy = holder.heldBy === 'current' && (holder.record as ObjectRecord).upload === undefined;
    if (this.#isRestored(blob) || !isCopy || blob.record.m >= promised) return undefined;
    // A copy within one class and the change of its class may both fall between two inspections.
    if (this.#at.faults.isSelfCopy(holder.record.request)) return undefined;
    const nameOf = ({ storageClass }: Holder) => classes.current(storageClass)?.name;
    const isForeign = (other: Holder): boolean =>
      nameOf(other) !== nameOf(holder) && (other.bucket !== holder.bucket || other.key !== holder.key);
    const others = (blobsByOrigin(after).get(originOf(blob.record)) ?? [])
      .map((one) => one.holder)
      .filter((other) => other !== holder);
    // A source that has changed since the last inspection may have had any class and name meanwhile.
    const isUnchanged = ({ id, revision }: Holder): boolean =>
      others.some((other) => other.id === id && other.revision === revision);
    if (!others.every(isForeign) || !this.#sourcesOf(blob.record).every((one) => isUnchanged(one.holder)))
      return undefined;
    return `a copy was committed with ${blob.record.m} parity shards, but its class has ${promised}: ${blobText(blob)}`;
  }

  #restoreProblem(holder: Holder, { record: old }: Blob, blob: Blob): string | undefined {
    const { after, classes, history } = this.#at;
    const { record } = blob;
    if (record.m >= old.m || originOf(record) !== originOf(old) || !history.hasHadWrite(holder, old))
      return undefined;
    if (history.hasHadWrite(holder, record) || classes.asksFor(holder.storageClass, record, -Infinity))
      return undefined;
    const kept = blobOf(old, after.copies.get(old.write) ?? [], after.domains);
    if (kept.survives.shards <= blob.survives.shards) return undefined;
    return `a restore has exchanged ${blobText(kept)} for the weaker ${blobText(blob)}`;
  }

  #floorProblem({ storageClass }: Holder, blob: Blob): string | undefined {
    const { classes, faults, isAtomic } = this.#at;
    const promised = classes.spareShardsPromised(storageClass, blob.record);
    // A recovery adds records for the shards that it finds, and brings back those of deleted objects.
    const explained = blob.shards.filter(
      (shard) =>
        this.#wasLostBeforeCommit(blob, shard) ||
        (shard.copy === undefined && faults.wasAbsentAtRestore(blob.record.write, shard)),
    );
    const isUnlisted = (shard: Shard): boolean =>
      shard.copy === undefined && !blob.record.missing?.includes(shard.index) && !explained.includes(shard);
    if (blob.survives.shards + explained.length < promised)
      return `a write was committed with ${blob.survives.shards} spare shards, but its floor promises ${promised}: ${blobText(blob)}`;
    if (!isAtomic || !blob.shards.some(isUnlisted)) return undefined;
    return `a write was committed with a shard that is neither synced nor listed as missing: ${blobText(blob)}`;
  }

  #problemBetween(holder: Holder, old: Blob, blob: Blob): string | undefined {
    const { before, after } = this.#at;
    const isSameWrite = old.record.write === blob.record.write;
    if (this.#isRestored(blob) && !(isSameWrite && areSame(old.record.nodes, blob.record.nodes)))
      return this.#restoreProblem(holder, old, blob);
    const lost = blob.shards.filter((shard) => this.#isLossExplained(old, blob, shard)).length;
    if (this.#isAskedFor(holder, old, blob) && blob.survives.shards + lost >= blob.record.m) return undefined;
    const moved = old.shards.filter((shard) => this.#hadToMove(shard, old, blob)).length;
    // A repair may have stored a shard that the record still lists as missing.
    const unrecorded = old.shards.filter(({ index, copy }) => copy && old.record.missing?.includes(index));
    const excused = lost + (isSameWrite ? 0 : unrecorded.length);
    const { size } = blob.record;
    const merged = size > old.record.size ? survivalAt(old.record, size, before.domains) : old.survives;
    const due = {
      ...old.survives,
      machines: Math.min(old.survives.machines, merged.machines),
      domains: Math.min(old.survives.domains, merged.domains),
    };
    const lowered = UNITS.filter((unit) => unit !== 'domains' || before.domains === after.domains).filter(
      (unit) => blob.survives[unit] + excused + (unit === 'shards' ? 0 : moved) < due[unit],
    );
    if (lowered.length === 0) return undefined;
    const figures = lowered.map((unit) => `${blob.survives[unit]} instead of ${old.survives[unit]} ${unit}`);
    return `they survive the failure of ${figures.join(', ')}, and no declared fault explains that. Before: ${blobText(old)}. Now: ${blobText(blob)}`;
  }

  #isRestored({ record }: Blob): boolean {
    return this.#at.isRestored && this.#at.faults.precedesRestore(record.write);
  }

  #isAskedFor(holder: Holder, { record: old }: Blob, { record }: Blob): boolean {
    const { classes, history, beforeMs } = this.#at;
    const isSameLayout = old.k === record.k && old.m === record.m && old.diskKind === record.diskKind;
    return !isSameLayout && history.classesOf(holder).some((name) => classes.asksFor(name, record, beforeMs));
  }

  #isLossExplained(old: Blob, blob: Blob, shard: Shard): boolean {
    if (shard.copy !== undefined) return false;
    const earlier = old.shards.find(({ index, node }) => index === shard.index && node === shard.node);
    if (old.record.write !== blob.record.write || earlier === undefined)
      return this.#wasLostBeforeCommit(blob, shard);
    if (earlier.copy === undefined) return false;
    return (
      this.#at.faults.causeOf(old.record.write, shard) !== undefined || this.#wasUnacknowledged(old, earlier)
    );
  }

  #wasLostBeforeCommit({ record }: Blob, shard: Shard): boolean {
    if (shard.copy !== undefined || record.missing?.includes(shard.index) === true) return false;
    return this.#at.faults.causeOf(record.write, shard) !== undefined;
  }

  #wasUnacknowledged({ record }: Blob, shard: Shard): boolean {
    if (record.missing?.includes(shard.index) === true) return true;
    // A repair is complete only when the index has its shard.
    return shard.copy?.isLate === true && this.#at.history.wasRepaired(record.write, shard);
  }

  /** A shard that must leave its disk may find only a place beside another shard. */
  #hadToMove({ index, node, copy }: Shard, { record: { write } }: Blob, blob: Blob): boolean {
    const { before, after, faults } = this.#at;
    const now = write === blob.record.write && blob.shards.find((shard) => shard.index === index);
    if (copy === undefined || (now && now.copy?.disk.device === copy.disk.device)) return false;
    const isLeaving =
      [before, after].some(({ draining }) => draining.has(node)) || hasLeft(node, after.records);
    return (
      isLeaving || faults.isDisplaced(write, node) || faults.causeOf(write, { index, node }) !== undefined
    );
  }
}

function blobsByOrigin({ objects }: Inspection): ByOrigin {
  const byOrigin = new Map<string, { holder: Holder; blob: Blob }[]>();
  for (const { holder, blobs } of objects)
    for (const blob of blobs)
      byOrigin.set(originOf(blob.record), [...(byOrigin.get(originOf(blob.record)) ?? []), { holder, blob }]);
  return byOrigin;
}

function originOf({ origin, write }: BlobRecord): string {
  return origin ?? write;
}

/** Whether a record of the same name begins with the bytes of the earlier one, and is no new write. */
function continues(old: Holder['record'], now: Holder['record']): boolean {
  if (old.modified === now.modified && old.etag === now.etag) return true;
  const [earlier, later] = [old, now].map((record) => (record as ObjectRecord).appended);
  if (later === undefined || earlier !== undefined) return later !== undefined && later.id === earlier?.id;
  // The first append keeps the first blob, or merges it into a longer one.
  const [first, was] = [now.blobs[0]!, old.blobs[0]!];
  return later.from === old.size && (originOf(first) === originOf(was) || first.size > was.size);
}

function blobsBetween(blobs: readonly Blob[], start: number, end: number): readonly Blob[] {
  let offset = 0;
  return blobs.filter(({ record }) => (offset += record.size) > start && offset - record.size < end);
}
