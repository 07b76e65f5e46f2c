// Lets a storage node check the access keys and sessions that log in to the embedded NATS servers.

import { hasNatsLogins } from '../../contracts/config/config.ts';
import { askLoginAddresses } from '../../net/bus/logins/login-addresses.ts';
import { NatsLogins } from '../../s3/service/access/nats-logins.ts';
import type { ServiceParts } from '../../s3/service/handler.ts';
import { answerLoginChecks } from '../../net/bus/logins/login-checks.ts';
import type { FeatureContext } from '../feature.ts';

export function startNatsLogins(node: FeatureContext) {
  const { config, bus } = node;
  let stopChecks: (() => void) | undefined;
  return {
    /** Begins to answer the checks. The service asks the result who a caller is. */
    serve: (service: ServiceParts): NatsLogins | undefined => {
      if (!hasNatsLogins(config)) return undefined;
      const logins = natsLoginsOf(node, service);
      stopChecks = answerLoginChecks(bus.control, (checks) => logins.judge(checks), bus.logger);
      return logins;
    },
    stop: () => stopChecks?.(),
  };
}

function natsLoginsOf({ metadata, identities, bus }: FeatureContext, parts: ServiceParts): NatsLogins {
  return new NatsLogins({
    parts,
    credentials: identities.ownCredentials,
    currentBuckets: () => metadata.buckets.list(),
    policyOf: (name) =>
      (metadata.viewedBucket(name)?.record ?? parts.snapshotBuckets.viewed(name))?.settings?.policy,
    addressesOf: (accessKeyId) => askLoginAddresses(bus.control, accessKeyId),
  });
}
