// The replication sites of a storage node: those of the configuration, and those in the metadata.

import { SecretCipher } from '../../auth/secret-cipher.ts';
import type { Config } from '../../config/config.ts';
import type { SiteTable } from '../../contracts/sites.ts';
import { deriveSecret } from '../../platform/master-key.ts';
import { openSites, type Sites } from '../../replication/sites/open-sites.ts';
import type { Runtime } from '../../config/node-settings.ts';

export function startSites(
  config: Config,
  table: SiteTable,
  clusterKey: Uint8Array,
  runtime: Runtime,
): Sites {
  const cipher = new SecretCipher(deriveSecret(clusterKey, 'site secrets v1'));
  return openSites({ configured: config.sites, region: config.region, table, cipher }, runtime);
}
