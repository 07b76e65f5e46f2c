// Builds the site management of one node, and keeps one `RemoteSite` for each usable site.

import { isDeepStrictEqual } from 'node:util';
import type { Runtime } from '../../../base/platform/runtime.ts';
import type { ReplicationRule } from '../../../contracts/bucket-settings.ts';
import type { BucketRecord } from '../../../contracts/records.ts';
import { RemoteSite } from '../remote-site.ts';
import { SiteAccess, type Route, type RoutedVersion } from './site-access.ts';
import { SiteAdmin } from './site-admin.ts';
import { SiteCatalog, type SiteCatalogParts } from './site-catalog.ts';

export interface ReplicationSites {
  /**
   * The current sites. The result is the same array until a site is added, removed or reconfigured. An
   * unchanged site keeps its `RemoteSite`; the connections of a replaced one are closed.
   */
  refresh(): Promise<readonly RemoteSite[]>;
  /**
   * Where a rule sends to, as of this node's view of the metadata. With `version`, it also checks that the
   * owner of the bucket may read and decrypt that version.
   */
  route(bucket: BucketRecord, rule: ReplicationRule, version?: RoutedVersion): Route;
  /** Closes the connections to all sites. */
  close(): Promise<void>;
}

export interface Sites {
  readonly access: SiteAccess;
  readonly admin: SiteAdmin;
  readonly connections: ReplicationSites;
}

export function openSites(
  parts: SiteCatalogParts,
  runtime: Pick<Runtime, 'clock' | 'random' | 'logger'>,
): Sites {
  const { table, cipher } = parts;
  const { clock, random } = runtime;
  const logger = runtime.logger.child({ part: 'replication' });
  const catalog = new SiteCatalog(parts);
  const access = new SiteAccess(catalog, table, logger);
  return {
    access,
    admin: new SiteAdmin({ catalog, access, table, cipher, random, logger }),
    connections: siteConnections(catalog, access, { clock, logger }),
  };
}

function siteConnections(
  catalog: SiteCatalog,
  access: SiteAccess,
  { clock, logger }: Pick<Runtime, 'clock' | 'logger'>,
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
          open.find((site) => isDeepStrictEqual(site.config, config)) ?? new RemoteSite(config, clock, logger)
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
