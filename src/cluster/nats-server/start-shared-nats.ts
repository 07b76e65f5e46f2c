// Connects the node's operations to the shared NATS system of `s3d --shared-nats`.

import type { Admission } from '../../net/admission/admission.ts';
import type { Bus } from '../../net/bus/connection.ts';
import { SharedSystem, type SharedSystemOptions } from '../../net/bus/shared/shared-system.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import type { SharedNatsInForce } from '../../contracts/config/shared-nats-settings.ts';
import type { MetadataPlane } from '../../metadata/metadata-store.ts';
import { storageNodes, type Config } from '../../contracts/config/config.ts';
import { MemberPeers } from '../members/member-peers.ts';
import { IsolationCheck } from './isolation-check.ts';
import { loginOf } from './start-bus.ts';
import { Task } from '../../base/platform/task.ts';

interface SharedNatsPlan {
  readonly config: Config;
  readonly bus: Bus;
  readonly metadata: Pick<MetadataPlane, 'status' | 'buckets'>;
  readonly admission: Admission;
  readonly service: SharedSystemOptions['service'];
}

const METADATA_CHECK_MS = 5_000;
/** One failed check may be an election, for which requests wait. */
const FAILED_CHECKS_MAX = 2;
const ISOLATION_CHECK_MS = 500;

export function startSharedNats(
  settings: SharedNatsInForce,
  { config, bus, metadata, admission, service }: SharedNatsPlan,
  { clock, random, metrics, ...runtime }: Runtime,
): Pick<SharedSystem, 'status' | 'stop'> {
  const { urls: servers, login, tls, queueGroup, replyPrefixes, events: relaysEvents } = settings;
  const logger = runtime.logger.child({ part: 'shared nats' });
  const auth = loginOf(login, logger);
  const name = `predastore-${service.node} s3`;
  const stopping = new AbortController();
  let failedChecks = 0;
  // On the cluster's own NATS system, a node that is cut off receives no requests. Here it still would.
  const checkMetadata = async (): Promise<void> => {
    const status = await metadata
      .status()
      .catch((error: unknown) => logger.debug('no metadata status', { error }));
    failedChecks = status?.reachable === true ? 0 : failedChecks + 1;
  };
  const schedule = { clock, signal: stopping.signal, intervalMs: METADATA_CHECK_MS };
  new Task({ ...schedule, name: 'checking the metadata', step: checkMetadata }).start(logger);
  const peers = new MemberPeers(bus.control, clock);
  const isolation = new IsolationCheck({
    clock,
    isConnected: () => bus.control.connected,
    // With external servers, the connection to them decides.
    peers: () =>
      (config.nats.urls.length === 0 ? storageNodes(config) : [])
        .map(({ id }) => id)
        .filter((id) => id !== service.node),
    answers: async (node, timeoutMs) => (await peers.ask(node, { kind: 'state' }, timeoutMs)) !== undefined,
    readMetadata: () => metadata.buckets.list(),
  });
  let isIsolated = false;
  new Task({
    ...schedule,
    name: 'checking the link to the cluster',
    intervalMs: ISOLATION_CHECK_MS,
    sharedTickMs: ISOLATION_CHECK_MS,
    step: async () => {
      isIsolated = await isolation.isIsolated();
    },
  }).start(logger);
  const cannotServe = (): string | undefined =>
    isIsolated || failedChecks >= FAILED_CHECKS_MAX
      ? 'it cannot reach the metadata'
      : service.cannotServe?.();
  const system = new SharedSystem({
    connect: { servers, name, ...(auth && { auth }), ...(tls && { tls }), clock, random, logger },
    service: { ...service, queueGroup, cannotServe },
    ...{ own: bus, replyPrefixes, admission, relaysEvents, metrics },
  });
  return {
    status: () => system.status(),
    stop: (graceMs) => {
      stopping.abort();
      return system.stop(graceMs);
    },
  };
}
