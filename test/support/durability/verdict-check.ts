// Compares a health verdict with the disks. The verdict may claim less than they show, but never more.
//
// The verdict is computed at some time between the question and the answer. So only what was wrong before the
// question, and still is, counts against it. A shard also counts as present while its node cannot know of the
// loss yet (declared-faults.ts).

import type { ReplyOf } from '../../../src/contracts/operations.ts';
import type { ClassHistory } from './class-history.ts';
import { mustBeKnown, type DeclaredFaults } from './declared-faults.ts';
import type { HeldBytes, Inspection } from './inspection.ts';
import type { ShardHistory } from './shard-history.ts';
import { blobText, failuresSurvived, holderText, type Blob, type Shard } from './survival.ts';

/** A replica or a mirror that counts has every change of this age. The row of a class includes it too. */
export const SETTLED_MS = 45_000;
/** The count of lost objects is renewed within this time. */
const COUNTED_WITHIN_MS = 10 * 60_000;
/** The verdict states this only in words. */
const DISKS_CLAIM = /objects (?:would )?survive (\d+) failed disk/;
const AWAITS_SHARDS = /^status .*--(caught-up|wait)|^node (replace|retire) .*--force/;
const AWAITS_MOVES = /^(?:rs set|class apply (\w+)) .*--wait/;

export type Health = ReplyOf<'AdminHealth'>;

export interface Verdict {
  readonly health: Pick<Health, 'state' | 'summary' | 'caught_up' | 'reasons'> & Partial<Health>;
  readonly askedAtMs: number;
  /** The nodes that have not run since before the question. */
  readonly downNodes: readonly number[];
}

export interface Evidence {
  readonly inspection: Inspection;
  readonly history: ShardHistory;
  readonly faults: DeclaredFaults;
  readonly classes: ClassHistory;
}

export function verdictProblems(verdict: Verdict, evidence: Evidence): readonly string[] {
  const check = new VerdictCheck(verdict, evidence);
  const problems = [
    ...check.completeness(),
    ...check.tolerance(),
    ...check.diskTolerance(),
    ...check.losses(),
  ];
  return problems.map((problem) => `The verdict "${verdict.health.summary}" ${problem}`);
}

/** What a command that began at `askedAtMs` has promised by its exit code 0. */
export function awaitedProblems(
  words: readonly string[],
  askedAtMs: number,
  evidence: Evidence,
): readonly string[] {
  const summary = words.join(' ');
  const health = { state: 'degraded' as const, summary, caught_up: true, reasons: [] };
  const check = new VerdictCheck({ health, askedAtMs, downNodes: [] }, evidence);
  const [isMove, storageClass = 'STANDARD'] = AWAITS_MOVES.exec(summary) ?? [];
  const problems = [
    ...(AWAITS_SHARDS.test(summary) ? check.completeness() : []),
    ...(isMove === undefined ? [] : check.moves(storageClass)),
  ];
  return problems.map((problem) => `The success of "predastore ${summary}" ${problem}`);
}

class VerdictCheck {
  readonly #verdict: Verdict;
  readonly #evidence: Evidence;

  constructor(verdict: Verdict, evidence: Evidence) {
    this.#verdict = verdict;
    this.#evidence = evidence;
  }

  completeness(): readonly string[] {
    const { health, downNodes } = this.#verdict;
    if (!health.caught_up && health.state !== 'healthy') return [];
    const down = this.#evidence.inspection.nodes.filter(({ source }) => downNodes.includes(source.id));
    const faults = [
      ...down.map(({ source }) => `node ${source.id} is down`),
      ...this.#weakBlobs(this.#objectsOlderThan(0), (blob) =>
        blob.shards.some((shard) => this.#lacks(blob, shard)),
      ),
      ...this.#failedReplicas(),
    ];
    return faults.map((fault) => `claims that nothing is missing, but ${fault}`);
  }

  moves(storageClass: string): readonly string[] {
    const { classes } = this.#evidence;
    const { name, m = 0 } = classes.current(storageClass) ?? {};
    const objects = this.#objectsOlderThan(0).filter(
      ({ holder }) => holder.heldBy === 'current' && classes.current(holder.storageClass)?.name === name,
    );
    return this.#weakBlobs(objects, ({ record }) => record.m < m).map(
      (fault) => `claims that the data of ${name} has ${m} parity shards, but ${fault}`,
    );
  }

  tolerance(): readonly string[] {
    const {
      failures_tolerated: claimed = 0,
      storage_classes: rows = [],
      metadata_nodes: members = [],
    } = this.#verdict.health;
    const failed = claimed > 0 ? this.#failedReplicas() : [];
    const margin = members.length - failed.length - (Math.floor(members.length / 2) + 1);
    const faults = [
      ...this.#intolerant(this.#objectsOlderThan(0), claimed),
      ...(claimed > 0 && members.length > 0 && margin < claimed
        ? [`the quorum of the ${members.length} metadata replicas survives ${margin}: ${failed.join('; ')}`]
        : []),
    ];
    const ofClasses = rows.flatMap(({ name, failures_tolerated: failures = 0 }) => {
      const objects = this.#objectsOlderThan(SETTLED_MS).filter(
        ({ holder }) => this.#evidence.classes.current(holder.storageClass)?.name === name,
      );
      return this.#intolerant(objects, failures).map(
        (fault) => `claims that ${name} tolerates ${failures} failed nodes, but ${fault}`,
      );
    });
    return [...faults.map((fault) => `claims ${claimed} tolerated failures, but ${fault}`), ...ofClasses];
  }

  diskTolerance(): readonly string[] {
    const { health, askedAtMs } = this.#verdict;
    const claimed = Number(DISKS_CLAIM.exec(health.reasons.join())?.[1] ?? 0);
    if (claimed === 0) return [];
    const { inspection, faults } = this.#evidence;
    const weak = this.#weakBlobs(this.#objectsOlderThan(0), (blob) => {
      const usable = blob.shards.filter((shard) => !this.#lacks(blob, shard));
      const places = usable.map((shard) => shard.copy?.disk.device ?? shard);
      return failuresSurvived(places, blob.record.m - (blob.shards.length - usable.length)) < claimed;
    });
    const revision = this.#settledRevision();
    const copies = inspection.nodes.flatMap((node) => node.metadataCopies());
    const current = copies.filter(
      ({ stream, applied }) => stream === inspection.stream && applied >= revision,
    );
    const isExcused =
      health.state !== 'healthy' ||
      inspection.nodes.some(({ source }) => faults.hasUnnoticedDamage(source.id, askedAtMs));
    const disks = new Set(current.map(({ device }) => device)).size;
    const exposed = `only ${disks} disks hold the metadata up to change ${revision}: ${JSON.stringify(copies)}`;
    return [...weak, ...(disks > claimed || isExcused ? [] : [exposed])].map(
      (fault) => `claims that objects survive ${claimed} failed disks, but ${fault}`,
    );
  }

  losses(): readonly string[] {
    const { health, askedAtMs } = this.#verdict;
    const isFounded = this.#evidence.history.unreadableMs >= askedAtMs - COUNTED_WITHIN_MS;
    if (health.lost_objects === undefined || isFounded) return [];
    return [`counts ${health.lost_objects} lost objects, but the disks have enough shards of every object`];
  }

  #objectsOlderThan(ageMs: number): readonly HeldBytes[] {
    const { inspection, history } = this.#evidence;
    const limitMs = this.#verdict.askedAtMs - ageMs;
    return inspection.objects.filter(({ holder }) => history.unchangedSinceMs(holder) <= limitMs);
  }

  #weakBlobs(objects: readonly HeldBytes[], isWeak: (blob: Blob) => boolean): readonly string[] {
    return objects.flatMap(({ holder, blobs }) =>
      blobs.filter(isWeak).map((blob) => `${holderText(holder)} has ${blobText(blob)}`),
    );
  }

  #intolerant(objects: readonly HeldBytes[], failures: number): readonly string[] {
    const { downNodes } = this.#verdict;
    if (failures === 0) return [];
    const weak = this.#weakBlobs(objects, (blob) => {
      const usable = blob.shards.filter(
        (shard) => !downNodes.includes(shard.node) && !this.#lacks(blob, shard),
      );
      const spare = blob.record.m - (blob.shards.length - usable.length);
      return (
        failuresSurvived(
          usable.map(({ node }) => node),
          spare,
        ) < failures
      );
    });
    return downNodes.length === 0
      ? weak
      : weak.map((text) => `${text}, and these nodes are down: ${downNodes}`);
  }

  #lacks(blob: Blob, shard: Shard): boolean {
    const { askedAtMs } = this.#verdict;
    const absence = shard.copy === undefined ? this.#evidence.history.absenceOf(blob, shard) : undefined;
    if (absence === undefined || absence.sinceMs > askedAtMs) return false;
    return absence.cause === undefined || mustBeKnown(absence.cause, absence.sinceMs, askedAtMs);
  }

  #settledRevision(): number {
    return this.#objectsOlderThan(SETTLED_MS).reduce(
      (most, { holder }) => Math.max(most, holder.revision),
      0,
    );
  }

  /** Says for each replica that the verdict names why it does not count. */
  #failedReplicas(): readonly string[] {
    const { health, downNodes, askedAtMs } = this.#verdict;
    const { inspection, faults } = this.#evidence;
    const revision = this.#settledRevision();
    return (health.metadata_nodes ?? []).flatMap((id) => {
      if (downNodes.includes(id)) return `node ${id} is down`;
      const node = inspection.nodes.find(({ source }) => source.id === id);
      // The role may have moved since the verdict, and the replica with it.
      const sequence = node?.replicaSequence();
      if (sequence === undefined || sequence >= revision || faults.hasUnnoticedDamage(id, askedAtMs))
        return [];
      return `the replica of node ${id} ends at change ${sequence}, long after change ${revision} was committed`;
    });
  }
}
