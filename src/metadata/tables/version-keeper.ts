// Stores the cluster version (contracts/cluster-version.ts), and repeats it in the settings of the stream.
//
// The record decides what nodes write, and it is part of views and backups. The settings make a node of
// another release refuse the stream before it reads a message.
//
// Invariants:
//   V1. The version never decreases.
//   V2. A cluster is new while its stream has had no member, no bucket and no truncation; a restore
//       counts as one. Nodes register after `open`, so an interrupted first start is still recognized. The
//       view is no evidence, because it is also empty while it is being rebuilt.
//   V3. The record is written before the settings. Settings that lack the version, as those of a restored
//       stream do, get it again.

import type { StreamAdmin } from '../../net/bus/jetstream/stream-admin.ts';
import {
  CLUSTER_VERSION,
  MINIMUM_VERSION,
  requireKnownVersion,
  type VersionRecord,
} from '../../contracts/cluster-version.ts';
import { messageOf, PredastoreError } from '../../base/core/errors.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { Task } from '../../base/platform/task.ts';
import { encodeRecord } from '../records/record-codec.ts';
import { ANY_BUCKET, ANY_NODE, METADATA_STREAM, TRUNCATION_SUBJECT, VERSION_SUBJECT } from '../subjects.ts';
import { commitAndAwaitView, type TableParts } from './table-parts.ts';

const INTERVAL_MS = 10_000;

interface KeeperParts
  extends Pick<TableParts, 'log' | 'view' | 'delivered' | 'catchUp'>, Pick<Runtime, 'clock' | 'logger'> {
  readonly admin: Pick<StreamAdmin, 'lastState' | 'recordClusterVersion'>;
}

export class VersionKeeper {
  readonly #parts: KeeperParts;
  /** Why the last attempt to change the settings failed. */
  #failure: string | undefined;

  constructor(parts: KeeperParts) {
    this.#parts = parts;
  }

  /** Finalizes a new cluster, and refuses one of a later release. The view must have caught up. */
  async open(): Promise<void> {
    const { decoded } = this.#parts.view;
    requireKnownVersion(decoded.version?.record.version, 'the metadata');
    if (decoded.version === undefined && (await this.#isNew()))
      await this.#store({ v: 1, version: CLUSTER_VERSION });
    await this.#keepSettings();
  }

  /** The caller has checked that every node supports the minimum version. It can be repeated. */
  async raise(): Promise<void> {
    await this.#raiseTo(MINIMUM_VERSION);
    await this.#keepSettings();
  }

  /** The caller has checked that every node runs this release. It can be repeated. */
  async finalize(): Promise<void> {
    await this.#raiseTo(CLUSTER_VERSION);
    await this.#parts.admin.recordClusterVersion(METADATA_STREAM, CLUSTER_VERSION);
  }

  /** Keeps V3 until `signal` fires. It sends no request while the settings are right. */
  run(signal: AbortSignal): Promise<void> {
    return new Task({
      name: 'keeping the cluster version of the stream',
      clock: this.#parts.clock,
      signal,
      everyMs: INTERVAL_MS,
      sharedTickMs: INTERVAL_MS,
      step: (task) => this.#keepSettings(task),
    }).run();
  }

  async #raiseTo(version: number): Promise<void> {
    const { view, clock, logger } = this.#parts;
    const from = view.decoded.clusterVersion;
    if (from >= version) return;
    const nowMs = Math.round(clock.nowMs());
    // The age of early role keys counts from `finalizedMs`, so a later upgrade must not move that time.
    const before: Partial<VersionRecord> = view.decoded.version?.record ?? { finalizedMs: nowMs };
    await this.#store({
      ...before,
      v: 1,
      version,
      earlier: before.earlier ?? { version: from, untilMs: nowMs },
    });
    logger.info('the cluster version is raised', { from, version });
  }

  async #isNew(): Promise<boolean> {
    const { log } = this.#parts;
    if (((await log.last(VERSION_SUBJECT))?.payload.length ?? 0) > 0) return false;
    // The truncation note comes last: it is written before the other records leave the stream.
    for (const subject of [ANY_NODE, ANY_BUCKET, TRUNCATION_SUBJECT])
      if ((await log.last(subject)) !== undefined) return false;
    return true;
  }

  async #store(record: VersionRecord): Promise<void> {
    const { view, catchUp } = this.#parts;
    const stored = view.decoded.version;
    await commitAndAwaitView(this.#parts, {
      subject: VERSION_SUBJECT,
      record: encodeRecord(record),
      expected: stored === undefined ? 'absent' : { revision: stored.revision },
    });
    const isStored = (): boolean => view.decoded.clusterVersion >= record.version;
    // After a conflict, another node has stored it.
    if (!isStored()) await catchUp();
    if (!isStored())
      throw new PredastoreError('metadata-unavailable', 'the cluster version could not be stored');
  }

  async #keepSettings(task?: Task): Promise<void> {
    const { view, admin, catchUp, logger } = this.#parts;
    const inSettings = admin.lastState(METADATA_STREAM)?.clusterVersion ?? 0;
    if (view.fence !== '' || inSettings >= view.decoded.clusterVersion) return;
    try {
      await catchUp();
      await admin.recordClusterVersion(METADATA_STREAM, view.decoded.clusterVersion);
      this.#failure = undefined;
    } catch (error) {
      const reason = messageOf(error);
      task?.noteFailure(reason);
      if (reason !== this.#failure)
        logger.warn('cannot store the cluster version in the settings of the metadata stream', { reason });
      this.#failure = reason;
    }
  }
}
