// Decides what a recovered node does at its start, from what the nodes report and what the stream holds. All
// nodes apply the same pure function to the same facts, so they agree without a leader.
//
// Invariants:
//   1. A stream that a node serves from is never given up.
//   2. Nothing is restored, rebuilt or moved aside while a node is silent, unless the operator has excused
//      it.
//   3. A view with changes that the chosen source lacks is given up only by the operator.
//   4. A backup is used only if no node has a view.
//   5. Only a restore adds what the shards prove, so a stream is given up if the disks have more than it.

import type { NodeId } from '../../base/core/ids.ts';

export interface NodeReport {
  readonly id: NodeId;
  /** The stream of its view, and its last change. Zero: it has no view. */
  readonly stream: string;
  readonly applied: number;
  /** When the stream stored that change. */
  readonly appliedMs?: number | undefined;
  readonly isDamaged: boolean;
  /** `recovering`, or a `NodeState`. */
  readonly state: string;
  readonly isFenced?: boolean;
  /** Its view is of a stream that continues an earlier one. */
  readonly isRestored?: boolean;
  /** That earlier stream. Earlier releases do not report it. */
  readonly continues?: string | undefined;
  /** It was recovered with --rebuild. */
  readonly isRebuild?: boolean;
  /** See `RecoveryRequest`. */
  readonly described?: { readonly stream: string; readonly applied: number } | undefined;
  readonly foreignUntilMs?: number | undefined;
}

export interface StreamFacts {
  readonly created: string;
  readonly lastSequence: number;
  /** Present if a restore has created the stream. */
  readonly startSequence?: number | undefined;
  /** The stream that it continues. */
  readonly continues?: string | undefined;
  /** Changes up to this one are only in views. */
  readonly truncatedTo: number;
}

export interface RecoveryFacts {
  readonly self: NodeId;
  /** Of every node that has answered, including this one. */
  readonly reports: readonly NodeReport[];
  /** The nodes that have not answered and are not excused. */
  readonly silent: readonly NodeId[];
  /** Undefined if there is no stream, or one without a message. */
  readonly stream: StreamFacts | undefined;
}

export type RecoveryStep =
  /** The stream is right, and the node starts as usual. */
  | { readonly kind: 'join' }
  | { readonly kind: 'wait'; readonly reason: string }
  /** `isViewComplete`: a view has every change that was committed to the stream. */
  | { readonly kind: 'discard-stream'; readonly reason: string; readonly isViewComplete?: true }
  /** The view of this node is damaged, and another node has an intact one. */
  | { readonly kind: 'discard-view' }
  | { readonly kind: 'restore' }
  /** The stream is about to be given up, and this node has to apply its last changes first. */
  | { readonly kind: 'catch-up'; readonly stream: StreamFacts }
  /** `stream`: a truncated one, whose changes the rebuild includes. */
  | { readonly kind: 'rebuild'; readonly stream?: StreamFacts | undefined };

export const RECOVERING = 'recovering';
/** The clocks of the NATS servers differ by less. */
const CLOCK_SLACK_MS = 2_000;
const REPLACE_VIEW = 'Run "predastore recover --replace-view --apply" on each node whose view you give up';

const wait = (reason: string): RecoveryStep => ({ kind: 'wait', reason });
const namesOf = (nodes: readonly NodeReport[]): string => `node ${nodes.map(({ id }) => id).join(', ')}`;

export function recoverThere(ids: readonly NodeId[], options = ''): string {
  return `Stop node ${ids.join(', ')}, run "predastore recover ${options}--apply" there, and start it`;
}

export function describeSilence(silent: readonly NodeId[]): string {
  const remedy = `Start it. If it is lost, run "predastore recover --without ${silent.join(' --without ')} --apply" on the other nodes`;
  return `node ${silent.join(', ')} does not answer, and may have newer metadata. ${remedy}`;
}

export function nextRecoveryStep({ self, reports, silent, stream }: RecoveryFacts): RecoveryStep {
  if (stream !== undefined && isServed(stream, reports)) return join(self, reports, stream);
  if (silent.length > 0) return wait(describeSilence(silent));
  const views = reports.filter(({ applied }) => applied > 0);
  const unrebuilt = views.filter(({ state, isRebuild }) => state === RECOVERING && isRebuild !== true);
  if (unrebuilt.length > 0 && reports.some(({ isRebuild }) => isRebuild === true)) {
    const remedy = recoverThere(
      unrebuilt.map(({ id }) => id),
      '--rebuild ',
    );
    return wait(`a rebuild was requested, but ${namesOf(unrebuilt)} still has its view. ${remedy}`);
  }
  if (views.length === 0)
    return stream === undefined ? chooseRebuilder(self, reports) : judgeAlone(self, stream, reports);
  const step = reasonToRefuse(views, stream) ?? chooseSource(self, views, stream);
  return step.kind === 'join' && stream !== undefined ? (judgeDisks(self, stream, reports) ?? step) : step;
}

/** For a stream that agrees with the views. Undefined if the disks have nothing that it lacks. */
function judgeDisks(
  self: NodeId,
  stream: StreamFacts,
  reports: readonly NodeReport[],
): RecoveryStep | undefined {
  const { created, lastSequence } = stream;
  const intact = reports.filter((node) => follows(node, stream) && !node.isDamaged);
  if (!intact.some(({ applied }) => applied >= Math.max(1, stream.truncatedTo))) return undefined;
  const ahead = reports.filter(({ described: seen, stream: followed }) => {
    if (seen === undefined || seen.stream === stream.continues) return false;
    if (seen.stream === created) return seen.applied > lastSequence;
    // A node that has yet to follow a restored stream has disks of earlier ones, whatever their dates are.
    return seen.stream > created && (followed === created || stream.continues === undefined);
  });
  if (ahead.length > 0)
    return {
      kind: 'discard-stream',
      reason: `a disk of ${namesOf(ahead)} has seen changes that the stream lacks`,
    };
  // A view of an earlier stream shows that the restore has taken place.
  const foreign = reports.filter((node) => node.foreignUntilMs !== undefined && node.stream === created);
  const [best] = intact
    .filter(({ state }) => state === RECOVERING)
    .toSorted((a, b) => b.applied - a.applied || a.id - b.id);
  if (foreign.length === 0 || best === undefined || best.applied < stream.truncatedTo) return undefined;
  if (best.applied < lastSequence)
    return best.id === self
      ? { kind: 'catch-up', stream }
      : wait(`node ${best.id} reads the end of the stream`);
  const reason = `${namesOf(foreign)} has shards of objects that the stream lacks`;
  return { kind: 'discard-stream', reason, isViewComplete: true };
}

function chooseSource(
  self: NodeId,
  views: readonly NodeReport[],
  stream: StreamFacts | undefined,
): RecoveryStep {
  const intact = views.filter(({ isDamaged }) => !isDamaged);
  const usable = intact.length > 0 ? intact : views;
  if (stream !== undefined) return judgeStream(stream, usable) ?? join(self, views, stream);
  const isOwnUnusable = views.some((node) => node.id === self && !usable.includes(node));
  return isOwnUnusable ? { kind: 'discard-view' } : chooseView(self, usable);
}

export function isServed(stream: StreamFacts, reports: readonly NodeReport[]): boolean {
  // A node that still fetches a view has passed its checks too.
  const hasAll = ({ applied, isDamaged }: NodeReport): boolean =>
    applied >= Math.max(1, stream.truncatedTo) && !isDamaged;
  return reports.some((node) => node.state === 'serving' && hasAll(node) && follows(node, stream));
}

function follows(node: NodeReport, { created, lastSequence }: StreamFacts): boolean {
  return node.stream === created && node.applied <= lastSequence && node.isFenced !== true;
}

/**
 * Whether the view has changes that the stream lacks. The times of streams are in UTC, and compare as text.
 * They count only if neither stream was restored from the other.
 */
function isAhead(node: NodeReport, stream: StreamFacts): boolean {
  if (node.stream === stream.created) return node.applied > stream.lastSequence;
  const isDatedLater = /^\d/.test(node.stream) && node.stream > stream.created;
  const isLater = node.continues === stream.created || (isDatedLater && node.stream !== stream.continues);
  return isLater || node.applied >= (stream.startSequence ?? 0);
}

/** A node whose view cannot continue in the stream would only be fenced. */
function join(self: NodeId, reports: readonly NodeReport[], stream: StreamFacts): RecoveryStep {
  const own = reports.find(({ id, applied }) => id === self && applied > 0);
  if (own === undefined || follows(own, stream) || own.stream === stream.continues) return { kind: 'join' };
  return wait(`the view of this node is of another history than the stream. ${REPLACE_VIEW}`);
}

/** Finds views of one stream that no single one of them can stand for. */
function reasonToRefuse(
  views: readonly NodeReport[],
  stream: StreamFacts | undefined,
): RecoveryStep | undefined {
  for (const one of views) {
    const others = views.filter((other) => other !== one && other.stream === one.stream);
    const diverged = others.find((other) => hasDiverged(one, other, stream));
    if (diverged !== undefined) return conflict([one, diverged]);
    const intact = others.filter(({ isDamaged }) => !isDamaged).map(({ applied }) => applied);
    const reached = Math.max(...intact, stream?.created === one.stream ? stream.lastSequence : 0);
    if (one.isDamaged && intact.length > 0 && one.applied > reached)
      return wait(
        `the view of node ${one.id} is damaged but goes to change ${one.applied}, and the intact ones end at ${reached}. ${REPLACE_VIEW}`,
      );
  }
  return undefined;
}

/** A stream that went back and was written again gives the same numbers to other changes. */
function hasDiverged(one: NodeReport, other: NodeReport, stream: StreamFacts | undefined): boolean {
  const isOlder = (one.appliedMs ?? Infinity) + CLOCK_SLACK_MS < (other.appliedMs ?? 0);
  if (one.applied >= other.applied) return isOlder;
  return one.isFenced === true && stream !== undefined && follows(other, stream);
}

/** For a stream that no view follows. */
function judgeAlone(self: NodeId, stream: StreamFacts, reports: readonly NodeReport[]): RecoveryStep {
  if (reports.some(({ isRebuild }) => isRebuild === true))
    return { kind: 'discard-stream', reason: 'a rebuild was requested, but the stream is still there' };
  // The rebuilt view is ahead of the stream, which is discarded only then.
  return stream.truncatedTo === 0 ? { kind: 'join' } : chooseRebuilder(self, reports, stream);
}

/** Undefined if the stream is right. */
function judgeStream(stream: StreamFacts, views: readonly NodeReport[]): RecoveryStep | undefined {
  const following = views.filter((node) => follows(node, stream));
  const isOtherHistory = (node: NodeReport): boolean =>
    following.length === 0 && node.stream === stream.created && node.isFenced === true;
  const ahead = views.filter((node) => isAhead(node, stream) || isOtherHistory(node));
  if (ahead.length > 0) {
    if (
      latestHistory([...following.map((node) => ({ ...node, continues: stream.continues })), ...ahead])?.some(
        (node) => ahead.includes(node),
      ) !== true
    )
      return conflict([...following, ...ahead]);
    return {
      kind: 'discard-stream',
      reason: `the view of ${namesOf(ahead)} has changes that the stream lacks`,
    };
  }
  if (views.some(({ applied }) => applied >= stream.truncatedTo)) return undefined;
  return wait(
    `the stream begins after change ${stream.truncatedTo}, and every view ends before that. Run "predastore recover --rebuild --apply" on every node`,
  );
}

/**
 * The views of the newest stream. Undefined if that stream began empty beside an older one, because then each
 * may have objects that the other lacks, or if only its date says that it is the newest.
 */
function latestHistory(views: readonly NodeReport[]): readonly NodeReport[] | undefined {
  const last = views.filter(({ stream }) => !views.some(({ continues }) => continues === stream));
  const newest = last.reduce((most, { stream }) => (stream > most ? stream : most), '');
  const latest = last.filter(({ stream }) => stream === newest);
  if (latest.length === last.length) return latest;
  const furthest = Math.max(...last.map(({ applied }) => applied));
  const isFurthest = latest.some(({ applied }) => applied === furthest);
  return isFurthest && latest.some(({ isRestored }) => isRestored === true) ? latest : undefined;
}

function conflict(views: readonly NodeReport[]): RecoveryStep {
  const each = views.map(
    ({ id, stream, applied }) => `node ${id} has change ${applied} of the stream of ${stream}`,
  );
  return wait(`the views are of different histories: ${each.join(', ')}. ${REPLACE_VIEW}`);
}

function chooseView(self: NodeId, views: readonly NodeReport[]): RecoveryStep {
  // A node that has begun to restore is `starting`, and has to keep its rank.
  const acts = ({ state }: NodeReport): number => Number(state === RECOVERING || state === 'starting');
  const [best] = (latestHistory(views) ?? []).toSorted(
    (a, b) => b.applied - a.applied || acts(b) - acts(a) || a.id - b.id,
  );
  if (best === undefined) return conflict(views);
  if (best.id === self) return { kind: 'restore' };
  const remedy =
    best.state === RECOVERING ? '' : `. If it does not restore the stream: ${recoverThere([best.id])}`;
  return wait(`node ${best.id} has the newest view, up to change ${best.applied}${remedy}`);
}

function chooseRebuilder(self: NodeId, reports: readonly NodeReport[], stream?: StreamFacts): RecoveryStep {
  const others = reports.filter(({ state }) => state !== RECOVERING).map(({ id }) => id);
  if (others.length > 0)
    return wait(`no node has a view, and a rebuild needs the shard records of all. ${recoverThere(others)}`);
  const first = Math.min(...reports.map(({ id }) => id));
  return first === self
    ? { kind: 'rebuild', stream }
    : wait(`no node has a view, so node ${first} rebuilds the metadata`);
}
