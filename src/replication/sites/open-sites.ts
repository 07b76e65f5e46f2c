// Builds the site management of one node.

import type { Clock } from '../../platform/clock.ts';
import type { Logger } from '../../platform/log.ts';
import type { Random } from '../../platform/random.ts';
import type { ReplicationSites } from './replication-sites.ts';
import { SiteAccess } from './site-access.ts';
import { SiteAdmin } from './site-admin.ts';
import { SiteCatalog, type SiteCatalogParts } from './site-catalog.ts';
import { siteConnections } from './site-connections.ts';

export interface Sites {
  readonly access: SiteAccess;
  readonly admin: SiteAdmin;
  readonly connections: ReplicationSites;
}

export function openSites(
  parts: SiteCatalogParts,
  runtime: { readonly clock: Clock; readonly random: Random; readonly log: Logger },
): Sites {
  const { table, cipher } = parts;
  const { clock, random } = runtime;
  const log = runtime.log.child({ part: 'replication' });
  const catalog = new SiteCatalog(parts);
  const access = new SiteAccess(catalog, table, log);
  return {
    access,
    admin: new SiteAdmin({ catalog, access, table, cipher, random, log }),
    connections: siteConnections(catalog, access, { clock, log }),
  };
}
