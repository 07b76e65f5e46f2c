// Defines what a feature receives from a node, and what it returns. src/node/features.ts lists the features
// by the phase of the start that has what they need.

import type { NodeId } from '../base/core/ids.ts';
import type { ClusterRing } from '../cluster/cluster-ring.ts';
import type { ClusterLayout } from '../cluster/layout/cluster-layout.ts';
import type { Reencoding } from '../cluster/reencoding/start-reencoding.ts';
import type { StatusFields } from '../cluster/node-status.ts';
import type { Identities } from '../cluster/start-identities.ts';
import type { NodeSettings } from '../contracts/config/node-settings.ts';
import type { Runtime } from '../base/platform/runtime.ts';
import type { Scheduler } from '../base/scheduler/scheduler.ts';
import type { MetadataPlane } from '../metadata/metadata-store.ts';
import type { Bus } from '../net/bus/connection.ts';
import type { BucketStore } from '../objects/buckets/bucket-store.ts';
import type { ObjectContext } from '../objects/object-context.ts';
import type { ObjectStore } from '../objects/object-store.ts';
import type { Restorer } from '../objects/restore/restorer.ts';
import type { OperationTable, ServiceParts } from '../s3/service/handler.ts';
import type { ServedCertificate } from '../net/pki/served-certificate.ts';
import type { KeyDisk } from '../storage/disks/disk-key-files.ts';
import type { DataDirectory } from '../storage/data-directory/data-directory.ts';
import type { StatusCache } from '../cluster/health/status-cache.ts';
import type { ClusterTime } from '../cluster/time/cluster-time.ts';
import type { DeletionGate } from '../objects/deletion-gate.ts';
import type { RunningDisks } from '../cluster/disks/start-disks.ts';
import type { MultipartStore } from '../objects/multipart-store.ts';
import type { RecoveryState } from './recovery/recovery-state.ts';

/** What every node has that is connected to the bus, also a gateway without storage and a fenced node. */
export interface BusContext extends Pick<NodeSettings, 'config' | 'node' | 'viperblock'> {
  readonly self: NodeId;
  readonly bus: Bus;
  readonly statuses: StatusCache;
  readonly time: ClusterTime;
  /** Ask it before every irreversible step that no client has asked for. */
  readonly gate: DeletionGate;
  readonly certificate: ServedCertificate | undefined;
  /** Returns what another entry point has returned. That feature must come earlier in the list. */
  readonly started: <Result extends Feature>(start: StartFeature<never, Result>) => Result;
}

/** What a storage node has before its object store. A fenced node does not get this far. */
export interface MetadataContext extends BusContext {
  readonly metadata: MetadataPlane;
  readonly directory: DataDirectory;
  readonly outdatedMirrors: () => readonly string[];
  readonly keyDisks: () => readonly KeyDisk[];
  readonly untilMirrored: () => Promise<void>;
  /** Derive secrets from it at once, because the node zeroes it after the start. */
  readonly clusterKey: Uint8Array;
  /** The old key of a rotation, which is zeroed too. It may be stolen, so no login may rely on it. */
  readonly previousKey: Uint8Array | undefined;
}

/** What a storage node has just before it serves requests. */
export interface FeatureContext extends MetadataContext {
  readonly ring: ClusterRing;
  readonly layout: ClusterLayout;
  readonly reencoding: Reencoding;
  /** Admits background work that moves stored bytes, and paces scans. */
  readonly scheduler: Scheduler;
  readonly disks: Pick<RunningDisks, 'store' | 'held'>;
  readonly recovery: RecoveryState;
  readonly objects: ObjectStore;
  readonly multipart: MultipartStore;
  /** For a feature that commits object records itself. */
  readonly objectContext: ObjectContext;
  readonly buckets: BucketStore;
  readonly restorer: Restorer;
  readonly identities: Identities;
}

export interface Feature {
  /** Builds the handlers of the feature's operations. The node wraps them in the request pipeline. */
  readonly handlers?: (service: ServiceParts) => Partial<OperationTable>;
  /** A stage of the request pipeline, after all of its checks. A later feature's stage comes first. */
  readonly wrap?: (service: ServiceParts, table: OperationTable) => OperationTable;
  /** Fields that the feature adds to the status of the node. */
  readonly status?: () => StatusFields;
  /** Starts work once the node serves requests. The node stops that work before it drains them. */
  readonly afterServing?: (service: ServiceParts) => { stop(): Promise<void> } | undefined;
  /** Called after the requests have drained. */
  readonly stop?: () => Promise<void> | void;
}

/** The entry point of a feature. */
export type StartFeature<Context, Result extends Feature = Feature> = (
  node: Context,
  runtime: Runtime,
) => Result;
