// Defines what a feature receives from a storage node, and what it returns. src/node/features.ts lists the
// features.

import type { NodeId } from '../base/core/ids.ts';
import type { ClusterRing } from '../cluster/cluster-ring.ts';
import type { ClusterLayout } from '../cluster/layout/cluster-layout.ts';
import type { Reencoding } from '../cluster/reencoding/start-reencoding.ts';
import type { StatusFields } from '../cluster/node-status.ts';
import type { Identities } from '../cluster/start-identities.ts';
import type { NodeSettings } from '../contracts/config/node-settings.ts';
import type { Runtime } from '../base/platform/runtime.ts';
import type { MetadataPlane } from '../metadata/metadata-store.ts';
import type { Bus } from '../net/bus/connection.ts';
import type { BucketStore } from '../objects/buckets/bucket-store.ts';
import type { ObjectContext } from '../objects/object-context.ts';
import type { ObjectStore } from '../objects/object-store.ts';
import type { Restorer } from '../objects/restore/restorer.ts';
import type { OperationTable, ServiceParts } from '../s3/service/handler.ts';
import type { AccessLog } from './access-log/start-access-log.ts';
import type { ClusterKeys } from './keys/start-keys.ts';

export interface FeatureContext extends Pick<NodeSettings, 'config' | 'viperblock'> {
  readonly self: NodeId;
  readonly bus: Bus;
  readonly metadata: MetadataPlane;
  readonly ring: ClusterRing;
  readonly layout: ClusterLayout;
  readonly reencoding: Reencoding;
  readonly objects: ObjectStore;
  /** For a feature that commits object records itself. */
  readonly objectContext: ObjectContext;
  readonly buckets: BucketStore;
  readonly restorer: Restorer;
  readonly identities: Identities;
  readonly keys: ClusterKeys;
  readonly accessLog: AccessLog;
  /** Derive secrets from it at once, because the node zeroes it after the start. */
  readonly clusterKey: Uint8Array;
  /** Returns what another entry point has returned. That feature must come earlier in the list. */
  readonly started: <Result extends Feature>(start: StartFeature<Result>) => Result;
}

export interface Feature {
  /** Builds the handlers of the feature's operations. The node wraps them in the request pipeline. */
  readonly handlers?: (service: ServiceParts) => Partial<OperationTable>;
  /** Fields that the feature adds to the status of the node. */
  readonly status?: () => StatusFields;
  /** Starts work once the node serves requests. The node stops that work before it drains them. */
  readonly afterServing?: (service: ServiceParts) => { stop(): Promise<void> } | undefined;
  /** Called after the requests have drained. */
  readonly stop?: () => Promise<void>;
}

/** The entry point of a feature. Fenced nodes and gateways without storage do not call it. */
export type StartFeature<Result extends Feature = Feature> = (
  node: FeatureContext,
  runtime: Runtime,
) => Result;
