// Finishes `predastore recover --apply` at the next start of a node, before the node opens its metadata.
//
// Stopped nodes cannot compare what they have, so the command leaves that to the start. The node reports to
// its peers and does what recovery-rules.ts decides, until it may open the stream or is the one to restore
// it. Before a restore it completes its view from the shards of all nodes (complete-view.ts).

import { join } from 'node:path';
import { natsNodes, storageNodes, type Config } from '../../contracts/config/config.ts';
import { pathExists } from '../../base/platform/if-exists.ts';
import { predecessorOf } from '../../metadata/recovery/stream-lineage.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { errorCodeOf, messageOf, PredastoreError } from '../../base/core/errors.ts';
import type { NodeId } from '../../base/core/ids.ts';
import { moveAside } from '../../storage/data-directory/move-aside.ts';
import type { StoreKeys } from '../../storage/data-directory/node-keys.ts';
import { startAloneMarker } from '../../storage/data-directory/rollback-evidence.ts';
import { mayHoldShards, storedDisks } from '../../storage/disks/stored-disks.ts';
import { viewOriginOf } from '../../metadata/recovery/stream-succession.ts';
import { METADATA_STREAM, SUCCESSION_SUBJECT } from '../../metadata/subjects.ts';
import { openWhenReadable } from '../../metadata/recovery/unreadable-view.ts';
import { PRIVATE_MODE, replaceFile } from '../../base/platform/atomic-file.ts';
import { systemFiles } from '../../base/platform/files.ts';
import { Limiter } from '../../base/platform/limiter.ts';
import { RepeatedNotice } from '../../base/platform/repeated-notice.ts';
import { MaintenanceState, NEXT_STREAM } from '../../objects/maintenance/maintenance-state.ts';
import { verifyBackup } from '../../objects/recovery/backup-loader.ts';
import { MIRROR_FILE } from '../disks/mirror/mirror-format.ts';
import { catchUpView } from './catch-up-view.ts';
import { completeView } from './complete-view.ts';
import { StreamDiscarded, untilMembersDiscard } from './discard-stream.ts';
import { withEarlierReport } from './earlier-report.ts';
import { electionMsMax, syncMsIn } from './election-time.ts';
import { describeCompletion, describeShardMetadata } from './rebuild-text.ts';
import { readRecordFile } from './record-file.ts';
import {
  askReport,
  askStream,
  backupHolder,
  fetchFile,
  offeredBackupState,
  serveOffer,
  type Offer,
  type OfferParts,
  type PeerReport,
} from './recovery-peers.ts';
import {
  excusedNodes,
  readRecoveryRequest,
  recoveryDirectory,
  recoveryFile,
  REPORT_FILE,
  writeRecoveryRequest,
  type RecoveryRequest,
} from './recovery-request.ts';
import {
  describeSilence,
  nextRecoveryStep,
  RECOVERING,
  recoverThere,
  type RecoveryStep,
  type StreamFacts,
} from './recovery-rules.ts';
import { diskStatesOf, markForRestoring, rebuildView } from './shard-metadata.ts';
import { truncatedStream } from './truncated-stream.ts';

const LOOK_MS = 250;
const NOTICE_INTERVAL_MS = 10_000;
/** A new leader may report less than the stream has, and every member needs time to see the same facts. */
const DISCARD_AFTER_MS = 4_000;
/** A member that was slow to stop can bring the outdated stream back. */
const DISCARDS_MAX = 3;
/** Stands for the creation time of a lost stream that no view names. */
const UNKNOWN_STREAM = 'an unknown time';

export interface FinishPlan extends OfferParts {
  /** Its nodes change when a peer passes on a newer layout. */
  readonly config: Config;
  readonly keys: StoreKeys;
  /** Tells health checks why the node waits. It may reject, which ends the start. */
  readonly onWaiting: (reason: string) => void;
}

export interface FinishedRecovery {
  /** The operator has named nodes that will not return. */
  readonly hasLostNodes: boolean;
  /** The disks whose shards the restored metadata accounts for. They need not be held. */
  readonly scannedDisks: readonly number[];
  /** This node restores the stream, and REPORT_FILE says what it has taken from the shards. */
  readonly hasReport: boolean;
}

/**
 * Resolves with undefined if the node was not recovered. Rejects with `StreamDiscarded` if the node has to
 * start again with an empty NATS store.
 */
export async function finishRecovery(
  plan: FinishPlan,
  runtime: Runtime,
): Promise<FinishedRecovery | undefined> {
  const request = await readRecoveryRequest(plan.directory);
  if (request === undefined) return undefined;
  const without = excusedNodes(request, runtime.clock.nowMs());
  const recovery = new Recovery(plan, { ...request, without }, runtime);
  await recovery.run();
  return {
    hasLostNodes: without.length > 0,
    scannedDisks: await recovery.settleDisks(),
    hasReport: recovery.hasReport,
  };
}

class Recovery {
  hasReport = false;
  readonly #plan: FinishPlan;
  #request: RecoveryRequest;
  readonly #runtime: Runtime;
  #reports: readonly PeerReport[] = [];
  #hasRebuilt = false;
  #isDiscarding = false;
  readonly #saves = new Limiter(1, Infinity);
  #stable = { kind: '', sinceMs: 0 };
  /** The current series of requests that JetStream has failed although every awaited node answered. */
  readonly #failures = { firstMs: 0, lastMs: -Infinity };
  readonly #notice = new RepeatedNotice(NOTICE_INTERVAL_MS);

  constructor(plan: FinishPlan, request: RecoveryRequest, runtime: Runtime) {
    this.#plan = plan;
    this.#request = request;
    this.#runtime = runtime;
  }

  async run(): Promise<void> {
    const { clock } = this.#runtime;
    const { connection } = this.#plan;
    let offer = await this.#readOffer();
    const stop = serveOffer(this.#plan, () => ({ ...offer, isDiscarding: this.#isDiscarding }), this.#onSent);
    try {
      while (!connection.nats.isClosed()) {
        const step = this.#whenStable(await this.#nextStep(offer));
        if (step.kind === 'join') {
          await this.#join();
          return;
        }
        if ('reason' in step) {
          this.#tell(step.reason);
          if (step.kind === 'discard-stream') await this.#discardStream(step.reason);
          await clock.sleep(LOOK_MS);
          continue;
        }
        if (step.kind !== 'restore') await this.#tryWithPeers(() => this.#changeView(step));
        else if (await this.#tryWithPeers(() => this.#restore(offer))) return;
        offer = await this.#readOffer();
      }
      throw new PredastoreError('store-closed', 'the node is closing');
    } finally {
      stop();
    }
  }

  /**
   * Returns the disks that need no hold, which would also keep the shards that clients delete. Their unused
   * shards stay until the operator accepts the recovery.
   */
  async settleDisks(): Promise<readonly number[]> {
    const { directory } = this.#plan;
    const { scan } = this.#request;
    if (scan === undefined) return [];
    const state = await MaintenanceState.open(directory.maintenanceFile, this.#runtime.logger);
    if (scan.mayHaveOrphans && ['', NEXT_STREAM].includes(state.notes.stream))
      await state.update({ stream: scan.stream });
    const disks = await storedDisks(directory);
    const readable = disks.filter(({ id, problem }) => problem === undefined && scan.disks.includes(id));
    // A disk that was mounted after the export has objects that the metadata lacks.
    if (scan.isExport && readable.length === disks.length && (await this.#hasSentPartialExport())) return [];
    // A rebuild uses no mirror. One that is ahead may be the only exact metadata, and needs the hold.
    const isRebuilt = scan.stream === UNKNOWN_STREAM;
    return readable.flatMap(({ id, path }) => (isRebuilt && pathExists(join(path, MIRROR_FILE)) ? [] : id));
  }

  async #hasSentPartialExport(): Promise<boolean> {
    let isPartial = false;
    await readRecordFile(recoveryFile(this.#plan.directory, 'records'), {
      node: (_id, lacksDisk) => void (isPartial = lacksDisk),
      shard: () => undefined,
    });
    return isPartial;
  }

  readonly #onSent = async (file: string): Promise<void> => {
    if (file !== 'records') return;
    const [newest = UNKNOWN_STREAM] = this.#reports
      .filter(({ applied }) => applied > 0)
      .map(({ stream }) => stream)
      .sort()
      .reverse();
    await this.#noteScan({ stream: newest, mayHaveOrphans: true, isExport: true });
  };

  /** The node may restart before it opens its disks, and the shards are not scanned a second time. */
  async #noteScan(scan: Omit<NonNullable<RecoveryRequest['scan']>, 'disks'>): Promise<void> {
    const readable = (await storedDisks(this.#plan.directory)).filter(({ problem }) => problem === undefined);
    await this.#save({ scan: { ...scan, disks: readable.map(({ id }) => id) } });
  }

  #save(change: Partial<RecoveryRequest>): Promise<void> {
    this.#request = { ...this.#request, ...change };
    return this.#saves.run(() => writeRecoveryRequest(this.#plan.directory, this.#request));
  }

  /** Delays the steps that take the stream for final. */
  #whenStable(step: RecoveryStep): RecoveryStep {
    const nowMs = this.#runtime.clock.monotonicMs();
    if (step.kind !== this.#stable.kind) this.#stable = { kind: step.kind, sinceMs: nowMs };
    if (nowMs >= this.#stable.sinceMs + DISCARD_AFTER_MS) return step;
    if (step.kind === 'discard-stream') return { kind: 'wait', reason: step.reason };
    return step.kind === 'rebuild' && step.stream !== undefined
      ? { kind: 'wait', reason: 'no node has a view, and the stream has only the newest changes' }
      : step;
  }

  async #readOffer(): Promise<Offer> {
    const { directory } = this.#plan;
    const { isDamaged, isRebuild, completesUploads, backup, described, foreignUntilMs } = this.#request;
    const view = await openWhenReadable({ ...this.#runtime, directory: directory.view }, this.#plan);
    try {
      return {
        ...viewOriginOf(view),
        ...predecessorOf(view),
        ...(await offeredBackupState(directory)),
        ...(view.appliedMs !== undefined && { appliedMs: view.appliedMs }),
        ...{ completesUploads, ...(backup && { backup }) },
        ...(described && { described }),
        ...(foreignUntilMs !== undefined && { foreignUntilMs }),
        isRebuild: isRebuild || this.#hasRebuilt,
        diskStates: await diskStatesOf([{ id: this.#plan.self, directory }]),
        syncMs: await syncMsIn(directory.view, { files: systemFiles, clock: this.#runtime.clock }),
        holdsShards: await mayHoldShards(directory),
        hasRecords: pathExists(recoveryFile(directory, 'records')),
        isDamaged: view.position.applied > 0 && (isDamaged || view.damage !== undefined),
        isFenced: view.fence !== '',
        isRestored: view.damage === undefined && view.recordAt(SUCCESSION_SUBJECT) !== undefined,
      };
    } finally {
      await view.close();
    }
  }

  async #nextStep(offer: Offer): Promise<RecoveryStep> {
    const { connection, config, self } = this.#plan;
    const peers = storageNodes(config).flatMap(({ id }) => (id === self ? [] : [id]));
    const answers = await Promise.all(peers.map((id) => askReport(connection, id)));
    this.#reports = [
      { ...offer, id: self, state: RECOVERING },
      ...answers.filter((one) => one !== undefined),
    ];
    const silent = peers.filter((id, at) => answers[at] === undefined && !this.#request.without.includes(id));
    if (peers.length === 0 && this.#request.hasPeers)
      return {
        kind: 'wait',
        reason: 'no other node has passed on the layout of the cluster yet. Start them',
      };
    try {
      // The stream is read after the views, so that a view is never ahead of it by a change in between.
      const stream = await askStream(connection);
      return this.#feasible(nextRecoveryStep({ self, reports: this.#reports, silent, stream }));
    } catch (error) {
      if (silent.length > 0) this.#failures.lastMs = -Infinity;
      const advice = silent.length === 0 ? this.#adviceOnStores() : this.#adviceOn(silent);
      return { kind: 'wait', reason: `JetStream does not answer yet (${messageOf(error)})${advice}` };
    }
  }

  /** `--without` helps only if a majority of the members is left. */
  #adviceOn(silent: readonly NodeId[]): string {
    const members = natsNodes(this.#plan.config);
    const hasMajority = members.filter(({ id }) => !silent.includes(id)).length > members.length / 2;
    return hasMajority ? `; ${describeSilence(silent)}` : `. Start node ${silent.join(', ')}`;
  }

  /**
   * An intact store counts the vote of an empty one only if every member votes, and does not join a group
   * that empty ones have formed. The operator decides, because the store may have changes that no view has.
   */
  #adviceOnStores(): string {
    const nowMs = this.#runtime.clock.monotonicMs();
    const limitMs = electionMsMax(this.#reports);
    // An answer does not end the series, because the two parts of a split group answer in turn.
    if (nowMs > this.#failures.lastMs + limitMs) this.#failures.firstMs = nowMs;
    this.#failures.lastMs = nowMs;
    const members = natsNodes(this.#plan.config);
    const isServed = this.#reports.some(({ state }) => state === 'serving');
    if (members.length <= 1 || isServed || nowMs < this.#failures.firstMs + limitMs) return '';
    const { without } = this.#request;
    if (members.filter(({ id }) => without.includes(id)).length >= members.length / 2)
      return '. --without needs a majority of the metadata members';
    const options = [...without.map((id) => `--without ${id}`), '--apply'].join(' ');
    const loss = this.#reports.some(({ applied, isDamaged }) => applied > 0 && !isDamaged)
      ? 'That loses undelivered events, and changes other than uploads and appends that have reached no view'
      : 'No node has an intact view, so that can lose every change since the last backup except uploads and appends. Start the absent members instead if you can';
    return (
      '. If this lasts although the remaining metadata members run and reach each other, their NATS stores cannot elect a leader. ' +
      `Stop every node, move the NATS directory of each member aside (here ${this.#plan.directory.nats}), run "predastore recover ${options}" on each node with the other options that you gave before, and start them. ${loss}`
    );
  }

  /** Turns a step that these nodes cannot take by themselves into a request to the operator. */
  #feasible(step: RecoveryStep): RecoveryStep {
    const instead = (cause: string, remedy: string): RecoveryStep => ({
      kind: 'wait',
      reason: `${cause}. ${remedy}`,
    });
    if (step.kind === 'rebuild') {
      const ids = this.#unscanned;
      return ids.length === 0
        ? step
        : instead('a rebuild needs the shard records of every node', recoverThere(ids));
    }
    if (step.kind !== 'discard-stream') return step;
    if (step.isViewComplete) this.#request = { ...this.#request, isViewComplete: true };
    const members = natsNodes(this.#plan.config).map(({ id }) => id);
    if (members.length === 0)
      return instead(
        step.reason,
        `Save the stream with "nats stream backup ${METADATA_STREAM} DIRECTORY", and run "nats stream rm ${METADATA_STREAM}"`,
      );
    const unprepared = this.#reports.filter(({ id, state }) => members.includes(id) && state !== RECOVERING);
    if (unprepared.length > 0) return instead(step.reason, recoverThere(unprepared.map(({ id }) => id)));
    if (this.#request.discards >= DISCARDS_MAX)
      return instead(
        `${step.reason}, and the stream keeps coming back`,
        'Stop every node, run "predastore recover --apply" on each, with --rebuild on those without storage, and start them',
      );
    return members.includes(this.#plan.self) ? step : instead(step.reason, 'The metadata members replace it');
  }

  #tell(reason: string): void {
    const { clock, logger } = this.#runtime;
    if (this.#notice.isDue(reason, clock.monotonicMs())) logger.warn(`the recovery waits: ${reason}`);
    this.#plan.onWaiting(`recovering: ${reason}`);
  }

  /** The rollback check would wait for the nodes that the operator has excused. */
  async #join(): Promise<void> {
    if (this.#request.without.length > 0)
      await replaceFile(startAloneMarker(this.#plan.directory), '', PRIVATE_MODE);
  }

  async #restore({ stream, applied, isDamaged }: Offer): Promise<void> {
    const { logger } = this.#runtime;
    const views = this.#reports.map(({ id, applied: change }) => ({ node: id, applied: change }));
    logger.warn('this node has the newest view, and restores the stream', { stream, applied, views });
    if (isDamaged) logger.warn('the view is damaged, so later objects are not added from their shards');
    else await this.#complete();
    this.hasReport = !isDamaged;
    await markForRestoring(this.#plan.directory);
  }

  async #complete(): Promise<void> {
    const { directory, self, keys } = this.#plan;
    await completeView(
      {
        ...{ node: { id: self, directory }, keys, completesUploads: this.#completesUploads },
        recordFiles: () => this.#obtainRecords(),
        foreignUntilMs: Math.max(...this.#reports.map(({ foreignUntilMs = 0 }) => foreignUntilMs)),
        isViewComplete: this.#request.isViewComplete === true,
        unscanned: this.#unscanned,
        publish: async (made, isRepeated) => {
          const report = isRepeated ? await withEarlierReport(directory, made) : made;
          await this.#publish('the view was completed from the shards', report, describeCompletion(made));
          const { stream, hasOrphans } = made.later;
          await this.#noteScan({ stream, mayHaveOrphans: hasOrphans, isExport: false });
        },
      },
      this.#runtime,
    );
  }

  /** The other nodes that answer, but have not exported the records of their shards. */
  get #unscanned(): readonly NodeId[] {
    return this.#reports.flatMap(({ id, hasRecords }) =>
      id === this.#plan.self || hasRecords === true ? [] : id,
    );
  }

  get #completesUploads(): boolean {
    return this.#reports.some(({ completesUploads }) => completesUploads === true);
  }

  async #discardStream(reason: string): Promise<never> {
    const { connection, config, self } = this.#plan;
    const { clock } = this.#runtime;
    await this.#save({ discards: this.#request.discards + 1 });
    this.#isDiscarding = true;
    const others = natsNodes(config).flatMap(({ id }) => (id === self ? [] : id));
    await untilMembersDiscard(others, (id) => askReport(connection, id), clock);
    // The others have yet to see this decision.
    if (others.length > 0) await clock.sleep(DISCARD_AFTER_MS / 2);
    throw new StreamDiscarded(reason);
  }

  async #changeView(step: RecoveryStep): Promise<void> {
    const { clock, logger } = this.#runtime;
    if (step.kind === 'rebuild') await this.#rebuild(step.stream);
    else if (step.kind === 'catch-up') await catchUpView(this.#plan, step.stream, this.#runtime);
    else
      logger.warn('moved the damaged view aside', {
        aside: await moveAside(this.#plan.directory.view, clock),
      });
  }

  /** False if the work has to be repeated. */
  async #tryWithPeers(work: () => Promise<void>): Promise<boolean> {
    const { clock, logger } = this.#runtime;
    try {
      await work();
      return true;
    } catch (error) {
      if (!['peer-unreachable', 'metadata-unavailable'].includes(errorCodeOf(error))) throw error;
      logger.warn('a node or the stream stopped sending: the recovery repeats its step', {
        reason: messageOf(error),
      });
      await clock.sleep(LOOK_MS);
      return false;
    }
  }

  async #rebuild(facts: StreamFacts | undefined): Promise<void> {
    const { connection, directory, self, keys } = this.#plan;
    this.#tell('no node has a view, so this node rebuilds the metadata');
    const holder = backupHolder(this.#reports, this.#runtime.clock.nowMs());
    const target = { id: self, directory };
    const report = await rebuildView({
      ...{ nodes: [target], target, keys, completesUploads: this.#completesUploads, applies: true },
      copy: holder && (await verifyBackup(await this.#obtain(holder.id, 'backup'))),
      goesBack: this.#reports.some(({ isRebuild }) => isRebuild),
      recordFiles: await this.#obtainRecords(),
      stream: facts && truncatedStream(connection, facts, this.#runtime),
    });
    this.#hasRebuilt = true;
    await this.#noteScan({ stream: UNKNOWN_STREAM, mayHaveOrphans: true, isExport: false });
    await this.#publish('the metadata was rebuilt', report, describeShardMetadata(report));
  }

  async #publish(event: string, report: object, text: string): Promise<void> {
    const file = join(this.#plan.directory.path, REPORT_FILE);
    await replaceFile(file, `${JSON.stringify(report, undefined, 2)}\n`, PRIVATE_MODE);
    this.#runtime.logger.warn(event, { report: text, file });
  }

  async #obtainRecords(): Promise<readonly string[]> {
    const files: string[] = [];
    for (const { id, hasRecords } of this.#reports)
      if (id !== this.#plan.self && hasRecords === true) files.push(await this.#obtain(id, 'records'));
    return files;
  }

  async #obtain(from: NodeId, file: 'backup' | 'records'): Promise<string> {
    const { connection, directory, self } = this.#plan;
    if (from === self) return recoveryFile(directory, file);
    const path = join(recoveryDirectory(directory), `${file}-of-node-${from}`);
    await fetchFile(connection, from, file, path);
    return path;
  }
}
