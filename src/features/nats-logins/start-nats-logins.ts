// Lets a storage node check the access keys and sessions that log in to the embedded NATS servers.

import type { Bus } from '../../net/bus/connection.ts';
import { answerLoginChecks } from '../../net/bus/logins/login-checks.ts';
import type { OperationServer } from '../../net/bus/rpc/operation-server.ts';
import { hasNatsLogins, type Config } from '../../contracts/config/config.ts';
import { missingSupport } from '../../contracts/cluster-version.ts';
import type { MetadataPlane } from '../../metadata/metadata-store.ts';
import { NatsLogins } from '../../s3/service/access/nats-logins.ts';
import type { ServiceParts } from '../../s3/service/handler.ts';
import type { Identities } from '../../cluster/start-identities.ts';

type Service = Pick<OperationServer, 'direct' | 'stop'>;

interface NatsLoginsPlan {
  readonly config: Config;
  readonly metadata: MetadataPlane;
  readonly identities: Identities;
}

export function natsLoginsOf(
  { config, metadata, identities }: NatsLoginsPlan,
  parts: ServiceParts,
): NatsLogins | undefined {
  if (!hasNatsLogins(config)) return undefined;
  return new NatsLogins({
    parts,
    credentials: identities.ownCredentials,
    currentBuckets: () => metadata.buckets.list(),
    missingSupport: () => missingSupport(metadata.members),
  });
}

/** Answers the checks of logins until the service stops. */
export function withLoginChecks(service: Service, bus: Bus, logins: NatsLogins | undefined): Service {
  if (logins === undefined) return service;
  const stopAnswering = answerLoginChecks(bus.control, (checks) => logins.judge(checks), bus.logger);
  return {
    direct: (name, parameters, options) => service.direct(name, parameters, options),
    stop: (graceMs) => {
      stopAnswering();
      return service.stop(graceMs);
    },
  };
}
