// Lets a storage node check the access keys and sessions that log in to the embedded NATS servers.

import { hasNatsLogins, type Config } from '../../contracts/config/config.ts';
import { missingSupport } from '../../contracts/cluster-version.ts';
import type { MetadataPlane } from '../../metadata/metadata-store.ts';
import type { Bus } from '../../net/bus/connection.ts';
import { askLoginAddresses } from '../../net/bus/logins/login-addresses.ts';
import { NatsLogins } from '../../s3/service/access/nats-logins.ts';
import type { ServiceParts } from '../../s3/service/handler.ts';
import type { Identities } from '../../cluster/start-identities.ts';

interface NatsLoginsPlan {
  readonly config: Config;
  readonly metadata: MetadataPlane;
  readonly identities: Identities;
  readonly bus: Pick<Bus, 'control'>;
}

export function natsLoginsOf(
  { config, metadata, identities, bus }: NatsLoginsPlan,
  parts: ServiceParts,
): NatsLogins | undefined {
  if (!hasNatsLogins(config)) return undefined;
  return new NatsLogins({
    parts,
    credentials: identities.ownCredentials,
    currentBuckets: () => metadata.buckets.list(),
    policyOf: (name) =>
      (metadata.viewedBucket(name)?.record ?? parts.snapshotBuckets.viewed(name))?.settings?.policy,
    addressesOf: (accessKeyId) => askLoginAddresses(bus.control, accessKeyId),
    missingSupport: () => missingSupport(metadata.members),
  });
}
