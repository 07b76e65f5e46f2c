// Connects the scheduler of background work to the cluster. A move uses the CPU and the disks of every node
// that holds one of its shards, so the clients and the rebuilds of all nodes count. Each node states its own
// in its status, and asks for those of the others only while it has work.
//
// There is no coordinator, so nodes react about two seconds late. A silent node counts as idle, and nodes of
// earlier releases report no rebuilds and do not step back.

import type { NodeId } from '../base/core/ids.ts';
import { cpuUtilization } from '../base/platform/process-usage.ts';
import type { Runtime } from '../base/platform/runtime.ts';
import { supervise } from '../base/platform/task.ts';
import { Scheduler, type Load } from '../base/scheduler/scheduler.ts';
import { CLIENTS_RECENT_MS, PEER_REPORT_MS } from '../base/scheduler/tuning.ts';
import type { Config } from '../contracts/config/config.ts';
import type { ReplyOf } from '../contracts/operations.ts';
import type { ObjectContext } from '../objects/object-context.ts';
import type { StatusCache } from './health/status-cache.ts';

/** An older report dates from earlier work. A silent node needs two seconds to count as such. */
const OUTDATED_MS = 2 * PEER_REPORT_MS + 2_000;
/** Until a node has answered, work takes turns but makes no pauses. */
const UNKNOWN: Load = { smallRequestAgeMs: CLIENTS_RECENT_MS, isRebuildingElsewhere: false };

type LoadFields = Pick<
  ReplyOf<'AdminStatus'>,
  'serves_small_requests' | 'small_request_age_ms' | 'rebuilds_shards'
>;

interface LoadParts {
  readonly scheduler: Scheduler;
  readonly objects: Pick<ObjectContext, 'self' | 'bodyTurns' | 'clock' | 'logger'>;
  readonly ring: { readonly members: ReadonlyMap<NodeId, unknown> };
  readonly statuses: Pick<StatusCache, 'of'>;
}

interface Peer {
  isAsking: boolean;
  reportedMs: number;
  load: Load;
}

export function createScheduler(config: Config, { clock }: Pick<Runtime, 'clock'>): Scheduler {
  return new Scheduler({ clock, cpuUtilization, bytesPerSecond: () => config.maintenance.bytesPerSecondMax });
}

/** Lets the scheduler see the load. Returns the function that gives this node's fields of its status. */
export function observeLoad({ scheduler, objects, ring, statuses }: LoadParts): () => LoadFields {
  const { self, bodyTurns, clock, logger } = objects;
  const peers = new Map<NodeId, Peer>();
  const refresh = async (id: NodeId, peer: Peer): Promise<void> => {
    peer.isAsking = true;
    const report = await statuses.of(id, PEER_REPORT_MS / 2).finally(() => {
      peer.isAsking = false;
      peer.reportedMs = clock.monotonicMs();
    });
    peer.load = loadIn(report ?? {});
  };
  const loadOfPeer = (id: NodeId): Load => {
    const peer = peers.get(id) ?? { isAsking: false, reportedMs: -Infinity, load: UNKNOWN };
    peers.set(id, peer);
    const ageMs = clock.monotonicMs() - peer.reportedMs;
    if (ageMs >= PEER_REPORT_MS && !peer.isAsking)
      supervise(refresh(id, peer), logger, 'asking a node for its load');
    return ageMs > OUTDATED_MS ? UNKNOWN : peer.load;
  };
  scheduler.load = (scope) => {
    const loads =
      scope === 'node' ? [] : [...ring.members.keys()].filter((id) => id !== self).map(loadOfPeer);
    return {
      smallRequestAgeMs: Math.min(bodyTurns.shortBodyAgeMs, ...loads.map((load) => load.smallRequestAgeMs)),
      isRebuildingElsewhere: loads.some((load) => load.isRebuildingElsewhere),
    };
  };
  return () => {
    const ageMs = Math.round(bodyTurns.shortBodyAgeMs);
    return {
      ...(ageMs <= CLIENTS_RECENT_MS && { serves_small_requests: true, small_request_age_ms: ageMs }),
      ...(scheduler.isRebuilding && { rebuilds_shards: true }),
    };
  };
}

/** Earlier releases report no age. */
function loadIn(report: LoadFields): Load {
  const ageMs = report.serves_small_requests === true ? (report.small_request_age_ms ?? 0) : Infinity;
  return {
    smallRequestAgeMs: ageMs,
    isRebuildingElsewhere: report.rebuilds_shards === true,
  };
}
