// Keeps a starting node from serving a metadata stream that went back in time.
//
// A node that was restored from a backup has a stream and a view that agree with each other, so only the
// views of its peers show what is missing. rollback-rules.ts decides which peers have to answer.
//
// Invariants:
//   1. The node commits nothing until the check has passed, so the two histories do not diverge.
//   2. No result is final, and none is stored. The node serves as soon as the cause is gone.
//   3. `start-alone` excuses silent peers and the node's own disks. It never overrules a peer that is ahead.
//   4. A peer that falls silent does not withdraw its refusal. The operator stops it in order to recover.
//   5. A stream that passes although it may be outdated is first marked as provisional.

import type { BusConnection } from '../../net/bus/connection.ts';
import type { StreamAdmin, StreamState } from '../../net/bus/jetstream/stream-admin.ts';
import type { NodeId } from '../../base/core/ids.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { RepeatedNotice } from '../../base/platform/repeated-notice.ts';
import { parsed } from '../../contracts/stored-fields.ts';
import type { MetadataLog } from '../log/metadata-log.ts';
import { METADATA_STREAM } from '../subjects.ts';
import type { View } from '../view/view.ts';
import type { HistoryParts } from './history.ts';
import { askPeer, type NodeState, type StoredData } from './peer-views.ts';
import { markCopy, markProvisional, RECOVERY_SUBJECT, recoveryFields } from './provisional-recovery.ts';
import {
  awaitedPeers,
  behindText,
  diskAheadText,
  isSufficient,
  isUnconfirmedCopy,
  mayBeOutdated,
  waitingText,
  type KnownPeer,
  type PeerReport,
} from './rollback-rules.ts';
import { storedMsOf } from './stream-lineage.ts';
import { successionIn } from './stream-succession.ts';

/** A running node without a NATS server needs a moment to connect to one that has just started. */
export const RECONNECT_WAIT_MS = 3_000;
const NOTICE_INTERVAL_MS = 30_000;

/** What the node knows of its place in the cluster, and how it deals with the operator while it waits. */
export interface RollbackPlan {
  readonly peers: readonly KnownPeer[];
  /** The metadata that the disks apart from the stream were last written under. */
  readonly disks: readonly (Position & { readonly disk: number })[];
  readonly isMember: boolean;
  /** The data directory is the one that the node last served from, and not a copy. */
  readonly isOriginal: boolean;
  /** It is certainly a copy, either of a backup or after a move. Default false. */
  readonly isCopy?: boolean;
  /** The operator has run `predastore recover` for this start. Default false. */
  readonly isRecovered?: boolean;
  /** Whether the operator has run `predastore node start-alone` for this start. */
  readonly startsAlone: () => Promise<boolean>;
  /** Called repeatedly while the node waits. It may throw to end the start. */
  readonly onWaiting: (reason: string) => void;
}

export interface RollbackParts extends HistoryParts, Pick<Runtime, 'logger'> {
  readonly plan: RollbackPlan;
  readonly connection: BusConnection;
  readonly admin: Pick<StreamAdmin, 'state'>;
  /** It must not compare sequences with the position of the view. */
  readonly log: Pick<MetadataLog, 'last' | 'mark' | 'commit'>;
  readonly view: View;
  readonly replicas: number;
}

type Position = Pick<StoredData, 'stream' | 'applied' | 'appliedMs' | 'state' | 'continues'>;

export class RollbackCheck {
  state: NodeState = 'starting';
  readonly #parts: RollbackParts;
  readonly #lastAnswers = new Map<NodeId, StoredData>();
  #sinceMs: number | undefined;
  readonly #notice = new RepeatedNotice(NOTICE_INTERVAL_MS);

  constructor(parts: RollbackParts) {
    this.#parts = parts;
  }

  /** Whether every running peer has had the time to connect. */
  get hasWaited(): boolean {
    const nowMs = this.#parts.clock.monotonicMs();
    return nowMs - (this.#sinceMs ?? nowMs) >= RECONNECT_WAIT_MS;
  }

  /** What the peers need to know about the data directory of this node. */
  get origin(): Pick<StoredData, 'isOriginal' | 'isRecovered'> {
    const { isOriginal, isRecovered = false } = this.#parts.plan;
    return { isOriginal, isRecovered };
  }

  /**
   * True if the start may go on: to serve, or to be fenced. `isCurrent`: the stream is being created.
   */
  async look({ isCurrent }: { readonly isCurrent: boolean }): Promise<boolean> {
    const { plan, connection, admin, view, logger } = this.#parts;
    const isAlone = await plan.startsAlone();
    if (view.fence !== '') {
      if (!(await hasReturned(connection, view, await admin.state(METADATA_STREAM)))) return true;
      logger.warn('the metadata stream has the records of this node again: the fence is lifted');
      await view.adopt(view.stream);
    }
    return isCurrent ? this.#pass() : this.#askPeers(isAlone);
  }

  async #askPeers(isAlone: boolean): Promise<boolean> {
    const { connection, admin, view, replicas, clock } = this.#parts;
    const asked = this.#peers().map(async (peer) => {
      const stored = await askPeer(connection, peer.id);
      if (stored !== undefined) this.#lastAnswers.set(peer.id, stored);
      return { ...peer, stored };
    });
    const sufficient = await firstMatch(asked, (peer) => isSufficient(peer, replicas));
    // The stream is read after the answers, so it must have everything that they report.
    const stream = await admin.state(METADATA_STREAM);
    if (stream === undefined) return false;
    this.#sinceMs ??= clock.monotonicMs();
    if (view.stream !== '' && view.stream !== stream.created) return true;
    if (sufficient?.stored !== undefined && (await this.#lackOf(sufficient.stored, stream)) === undefined)
      return this.#pass();
    if (await this.#fenceIfAhead(stream)) return true;
    return this.#judge(await Promise.all(asked), isAlone);
  }

  async #judge(peers: readonly PeerReport[], isAlone: boolean): Promise<boolean> {
    const { plan, admin, replicas } = this.#parts;
    const stream = await admin.state(METADATA_STREAM);
    if (stream === undefined) return false;
    const ofDisks = await this.#refusalOfDisks(stream);
    const refusal = (await this.#refusalOf(peers, stream)) ?? (isAlone ? undefined : ofDisks);
    if (refusal !== undefined) return this.#wait('behind', refusal);
    const self = { ...plan, replicas, isAlone, hasWaited: this.hasWaited };
    if (!(await this.#mayDoWithout(awaitedPeers(self, peers), isAlone))) return false;
    if (ofDisks !== undefined || mayBeOutdated(self, peers)) await this.#mark(stream);
    else if (isUnconfirmedCopy(self, peers)) await markCopy(this.#parts, stream.lastSequence);
    return this.#pass();
  }

  async #mark(stream: StreamState): Promise<void> {
    const { log, clock } = this.#parts;
    // The report of a recovery that is not accepted yet still applies.
    const earlier = await log.last(RECOVERY_SUBJECT);
    const reportedBy = parsed(recoveryFields, earlier?.payload)?.reportedBy;
    const since = new Date(clock.nowMs()).toISOString();
    await markProvisional(
      this.#parts,
      { since, upTo: stream.lastSequence, ...(reportedBy !== undefined && { reportedBy }) },
      'any',
    );
  }

  #mayDoWithout(awaited: readonly NodeId[] | undefined, isAlone: boolean): boolean | Promise<boolean> {
    if (awaited === undefined) return true;
    if (!this.hasWaited) return false;
    if (!isAlone) return this.#wait('waiting', waitingText(awaited));
    this.#parts.logger.warn('serving without the answer of these nodes, as the operator requested', {
      awaited,
    });
    return true;
  }

  #peers(): readonly KnownPeer[] {
    const { plan, view } = this.#parts;
    const records = view.decoded.nodes();
    const canAnswer = ({ id }: KnownPeer): boolean => {
      const record = records.find((node) => node.id === id);
      // Releases that register no capabilities do not answer.
      if (record !== undefined) return record.capabilities !== undefined;
      // A node that has never registered has no view. Only a view that was not restored can tell that.
      return !plan.isOriginal || records.length === 0;
    };
    return plan.peers.map((peer) => (canAnswer(peer) ? peer : { ...peer, isAwaited: false }));
  }

  #pass(): true {
    this.state = 'serving';
    return true;
  }

  /** Logs nothing at first, because every start of a whole cluster waits briefly. */
  #wait(state: 'waiting' | 'behind', reason: string): false {
    const { plan, clock, logger } = this.#parts;
    if (!this.hasWaited) return false;
    this.state = state;
    if (this.#notice.isDue(reason, clock.monotonicMs()))
      logger[state === 'behind' ? 'error' : 'warn']('this node does not serve', { reason });
    plan.onWaiting(reason);
    return false;
  }

  /** A node whose own view is ahead of the stream needs no peer to know that. */
  async #fenceIfAhead(stream: StreamState): Promise<boolean> {
    const { view, log, logger } = this.#parts;
    const { applied } = view.position;
    const own = {
      stream: view.stream,
      applied,
      ...(view.appliedMs !== undefined && { appliedMs: view.appliedMs }),
    };
    const lack = await this.#lackOf(own, stream);
    if (lack === undefined) return false;
    // A new leader may report less than it has. An append is decided by a quorum.
    if (stream.lastSequence < applied && (await log.mark()) > applied) return false;
    const reason = `the stream ${stream.lastSequence < applied ? 'went backwards' : 'has another history'}: ${lack}`;
    logger.error('metadata is fenced: acknowledged records are missing from the stream', { reason });
    await view.raiseFence(reason);
    return true;
  }

  async #refusalOf(peers: readonly PeerReport[], stream: StreamState): Promise<string | undefined> {
    for (const { id, stored = this.#lastAnswers.get(id) } of peers) {
      const lack = stored && (await this.#lackOf(stored, stream));
      if (lack !== undefined) return behindText(id, lack);
    }
    return undefined;
  }

  async #refusalOfDisks(stream: StreamState): Promise<string | undefined> {
    for (const position of this.#parts.plan.disks) {
      const lack = await this.#lackOf(position, stream);
      if (lack !== undefined) return diskAheadText(position.disk, lack);
    }
    return undefined;
  }

  /** The dates count only if neither stream was restored from the other. */
  async #isLaterStream({ stream, continues }: Position, { created }: StreamState): Promise<boolean> {
    if (continues === created) return true;
    return stream > created && (await successionIn(this.#parts))?.from !== stream;
  }

  /** What shows that the stream lacks changes of a view at this position; undefined if nothing does. */
  async #lackOf(position: Position, stream: StreamState): Promise<string | undefined> {
    const { applied, appliedMs, state } = position;
    if (applied === 0) return undefined;
    if (position.stream !== stream.created) {
      const isLater = await this.#isLaterStream(position, stream);
      return isLater ? `the view follows a later stream, created at ${position.stream}` : undefined;
    }
    if (applied > stream.lastSequence)
      return `the view is at change ${applied}, beyond the end of the stream`;
    const storedMs = appliedMs === undefined ? undefined : await storedMsOf(this.#parts.connection, applied);
    if (storedMs === undefined)
      return state === 'fenced' ? `the view is fenced at change ${applied}` : undefined;
    return storedMs === appliedMs ? undefined : `the view has another change ${applied} than the stream`;
  }
}

/** Whether the stream that a fenced view has lost is back: it has the last change of the view. */
export async function hasReturned(
  connection: BusConnection,
  view: View,
  stream: StreamState | undefined,
): Promise<boolean> {
  if (stream?.created !== view.stream || view.appliedMs === undefined) return false;
  return (await storedMsOf(connection, view.position.applied)) === view.appliedMs;
}

/** Does not wait for slower results once one matches. */
function firstMatch<T>(
  results: readonly Promise<T>[],
  matches: (result: T) => boolean,
): Promise<T | undefined> {
  const all = Promise.all(results).then((settled) => settled.find(matches));
  return Promise.race([all, ...results.map((result) => result.then((one) => (matches(one) ? one : all)))]);
}
