// What the replicator knows about sites: which ones exist now, and whether a rule may send a version to one.

import type { ReplicationRule } from '../../contracts/bucket-settings.ts';
import type { BucketRecord, ObjectRecord } from '../../contracts/records.ts';
import type { RemoteSite } from '../remote-site.ts';

export type Route =
  /** `bucket` is the name of the destination bucket at the site. */
  | { readonly kind: 'allowed'; readonly siteName: string; readonly bucket: string }
  /** `siteName` may name a site that does not exist, or be empty. `reason` gives the cause and the remedy. */
  | { readonly kind: 'refused'; readonly siteName: string; readonly reason: string };

export type RoutedVersion = Pick<ObjectRecord, 'acl' | 'kms' | 'deleteMarker'>;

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
