// Keeps one `RemoteSite` for each usable site, and replaces it when the settings of that site change.

import { isDeepStrictEqual } from 'node:util';
import type { Clock } from '../../platform/clock.ts';
import type { Logger } from '../../platform/log.ts';
import { RemoteSite } from '../remote-site.ts';
import type { ReplicationSites } from './replication-sites.ts';
import type { SiteAccess } from './site-access.ts';
import type { SiteCatalog } from './site-catalog.ts';

export function siteConnections(
  catalog: SiteCatalog,
  access: SiteAccess,
  { clock, log }: { readonly clock: Clock; readonly log: Logger },
): ReplicationSites {
  let open: readonly RemoteSite[] = [];
  let isClosed = false;
  return {
    refresh: async () => {
      await access.assignToExistingRules();
      if (isClosed) return open;
      const wanted = catalog.list().flatMap(({ config }) => {
        if (typeof config === 'string') return [];
        return (
          open.find((site) => isDeepStrictEqual(site.config, config)) ?? new RemoteSite(config, clock, log)
        );
      });
      const outdated = open.filter((site) => !wanted.includes(site));
      if (outdated.length > 0 || wanted.length !== open.length) open = wanted;
      await Promise.all(outdated.map((site) => site.close()));
      return open;
    },
    route: (bucket, rule, version) => access.route(bucket, rule, version),
    close: async () => {
      isClosed = true;
      await Promise.all(open.map((site) => site.close()));
    },
  };
}
