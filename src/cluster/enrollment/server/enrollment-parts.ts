// Declares what a node needs to issue join tokens and to admit machines.

import type { webcrypto } from 'node:crypto';
import type { MemberTable } from '../../../metadata/tables/member-table.ts';
import type { ClusterLayout } from '../../layout/cluster-layout.ts';
import type { NodeSettings } from '../../../contracts/config/node-settings.ts';
import type { AddedSpaceParts } from '../../layout/added-space.ts';
import type { Runtime } from '../../../base/platform/runtime.ts';
import type { JoinTokenTable } from '../../../metadata/tables/join-token-table.ts';
import type { TrustedTime } from '../../../base/platform/trusted-time.ts';

export interface EnrollmentParts
  extends Pick<Runtime, 'clock' | 'random' | 'logger'>, Pick<AddedSpaceParts, 'statusOf'> {
  readonly settings: Pick<NodeSettings, 'encryptionKeyFile' | 'clusterKeyFile' | 'tls'>;
  readonly layout: Pick<ClusterLayout, 'self' | 'file' | 'config' | 'node' | 'record' | 'change'>;
  readonly members: Pick<MemberTable, 'list' | 'ring' | 'cluster' | 'clusterVersion'>;
  readonly time: TrustedTime;
  readonly tokens: JoinTokenTable;
  /** Derived from the cluster key with which the node started. */
  readonly tokenKey: Buffer;
  /** The cluster CA. */
  readonly authority: { readonly pem: string; readonly key: webcrypto.CryptoKey };
}
