// Connects the node's operations to the shared NATS system of `s3d --shared-nats`.

import type { Admission } from '../../net/admission/admission.ts';
import type { Bus } from '../../net/bus/connection.ts';
import { SharedSystem, type SharedSystemOptions } from '../../net/bus/shared/shared-system.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import type { SharedNatsInForce } from '../../contracts/config/shared-nats-settings.ts';
import type { MetadataPlane } from '../../metadata/metadata-store.ts';
import { busAuthOf } from './start-bus.ts';
import { Task } from '../../base/platform/task.ts';

interface SharedNatsPlan {
  readonly bus: Bus;
  readonly metadata: Pick<MetadataPlane, 'status'>;
  readonly admission: Admission;
  readonly service: SharedSystemOptions['service'];
}

const METADATA_CHECK_MS = 5_000;
/** One failed check may be an election, for which requests wait. */
const FAILED_CHECKS_MAX = 2;

export function startSharedNats(
  settings: SharedNatsInForce,
  { bus, metadata, admission, service }: SharedNatsPlan,
  { clock, random, metrics, ...runtime }: Runtime,
): Pick<SharedSystem, 'status' | 'stop'> {
  const { urls: servers, login, tls, queueGroup, replyPrefixes, events: relaysEvents } = settings;
  const logger = runtime.logger.child({ part: 'shared nats' });
  const auth = busAuthOf(login, logger);
  const name = `predastore-${service.node} s3`;
  const stopping = new AbortController();
  let failedChecks = 0;
  // A node that reaches its peers may still be on the side of a partition that has no quorum.
  const checkMetadata = async (): Promise<void> => {
    const status = await metadata
      .status()
      .catch((error: unknown) => logger.debug('no metadata status', { error }));
    failedChecks = status?.reachable === true ? 0 : failedChecks + 1;
  };
  const schedule = { clock, signal: stopping.signal, intervalMs: METADATA_CHECK_MS };
  new Task({ ...schedule, name: 'checking the metadata', step: checkMetadata }).start(logger);
  const cannotServe = (): string | undefined =>
    failedChecks >= FAILED_CHECKS_MAX ? 'it cannot reach the metadata' : service.cannotServe?.();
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
