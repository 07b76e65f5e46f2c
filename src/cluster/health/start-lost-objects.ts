// Connects the search for lost objects to the parts of this node.

import type { Bus } from '../../net/bus/connection.ts';
import type { ClusterRing } from '../cluster-ring.ts';
import type { ClusterLayout } from '../layout/cluster-layout.ts';
import { storageNodes } from '../../contracts/config/config.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import type { NodeId } from '../../base/core/ids.ts';
import { LackingNodes } from './lacking-nodes.ts';
import { askOverBus } from './observe.ts';
import { PeerLosses } from './peer-losses.ts';
import { recordFaultOf } from '../../objects/maintenance/lost/find-unreadable.ts';
import { LossReports } from '../../objects/maintenance/lost/loss-reports.ts';
import { discardLost, listLost, type LostParts } from '../../objects/maintenance/lost/lost-admin.ts';
import { LossCount } from '../../objects/maintenance/lost/loss-count.ts';
import {
  searchMissingSecrets,
  secretProbe,
  type SecretSource,
} from '../../objects/maintenance/lost/missing-secrets.ts';
import { UnusableKeys } from '../../objects/maintenance/lost/unusable-keys.ts';
import type { Maintenance } from '../../objects/maintenance/maintenance.ts';
import type { MetadataPlane } from '../../metadata/metadata-store.ts';
import type { ObjectContext } from '../../objects/object-context.ts';
import type { RecordProbe } from '../../objects/record-probe.ts';
import type { AdminAnswers } from '../../s3/service/handler.ts';

/** A verification checks every version of a bucket, and they share the reports of the nodes for this long. */
const PROBE_AGE_MAX_MS = 5_000;

export interface LostObjectsPlan {
  readonly self: NodeId;
  readonly bus: Bus;
  readonly layout: ClusterLayout;
  readonly metadata: MetadataPlane;
  readonly ring: ClusterRing;
  readonly objects: ObjectContext;
  readonly scheduler: LostParts['scheduler'];
  readonly maintenance: Maintenance;
  readonly secrets: SecretSource;
}

export interface LostObjects {
  readonly admin: AdminAnswers<'AdminListLost' | 'AdminDiscardLost'>;
  readonly count: LossCount;
  readonly reports: LossReports;
  stop(): Promise<void>;
}

export function startLostObjects(plan: LostObjectsPlan, { clock, random, logger }: Runtime): LostObjects {
  const { bus, layout, metadata, ring, objects, maintenance, scheduler, secrets } = plan;
  const ask = askOverBus(bus);
  const membersNow = (): ReadonlySet<NodeId> => {
    const known = [...ring.record.nodes, ...storageNodes(layout.config), ...metadata.members.list()];
    return new Set(known.map(({ id }) => id).filter((id) => !layout.record?.removed.includes(id)));
  };
  const probe: LostParts['probe'] = async () => {
    const reports = await Promise.all([...membersNow()].map((id) => ask(id, 'AdminMaintenance')));
    const damaged = new Set(reports.flatMap((report) => report?.repair.damaged_writes ?? []));
    return {
      shards: objects.shards,
      damaged,
      secretFault: secretProbe(secrets),
      // A node may join and take shards during a long search.
      get members() {
        return membersNow();
      },
    };
  };
  const parts = {
    metadata,
    probe,
    scheduler,
    clock,
    random,
    logger: logger.child({ part: 'lost objects' }),
  };
  const count = new LossCount(parts, () => maintenance.ask('repair'));
  maintenance.losses = count;
  const search = searchMissingSecrets({ ...parts, keys: metadata.kmsKeys, secrets }, (isMissing) => {
    count.lacksSecrets = isMissing;
    maintenance.ask('repair');
  });
  const isLacking = (): boolean => maintenance.mayLackShards;
  const lacking = new LackingNodes({ self: plan.self, connection: bus.control, clock, logger, isLacking });
  if (objects.recordProbe !== undefined) {
    objects.recordProbe.faultOf = recordProbeOf(parts);
    objects.recordProbe.mayLackShards = (node) => lacking.has(node);
  }
  const peers = new PeerLosses({
    connection: bus.control,
    clock,
    members: membersNow,
    tolerated: () => toleratedBy(maintenance),
  });
  const serving = peers.serve(plan.self, () => maintenance.nodeLosses);
  const unusableKeys = new UnusableKeys({ ...parts, keys: metadata.kmsKeys });
  return {
    count,
    reports: new LossReports({
      objects,
      metadata,
      counts: async () => (await Promise.all([peers.collect(), unusableKeys.count()])).flat(),
      needsUnusableKey: (record) => unusableKeys.encrypt(record),
    }),
    stop: async () => {
      serving.unsubscribe();
      count.stop();
      unusableKeys.stop();
      await Promise.all([search.stop(), lacking.stop()]);
    },
    admin: {
      AdminListLost: (request) => listLost(parts, request),
      AdminDiscardLost: (request) => discardLost(parts, request),
    },
  };
}

function recordProbeOf({ probe, clock }: LostParts): RecordProbe['faultOf'] {
  let last: { readonly atMs: number; readonly probes: ReturnType<LostParts['probe']> } | undefined;
  return async (record) => {
    if (last === undefined || clock.monotonicMs() - last.atMs >= PROBE_AGE_MAX_MS)
      last = { atMs: clock.monotonicMs(), probes: probe() };
    return recordFaultOf(await last.probes, record);
  };
}

/** By the census of this node. Before the first one, its own report is incomplete anyway. */
function toleratedBy({ report }: Maintenance): number {
  return Math.min(...(report.repair.protection?.groups ?? []).map(({ nodeFailures }) => nodeFailures));
}
