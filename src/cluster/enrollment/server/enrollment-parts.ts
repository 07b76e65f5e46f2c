// Declares what a node needs to issue join tokens and to admit machines.

import type { webcrypto } from 'node:crypto';
import type { MemberTable } from '../../../metadata/tables/member-table.ts';
import type { ClusterLayout } from '../../layout/cluster-layout.ts';
import type { NodeSettings } from '../../../contracts/config/node-settings.ts';
import type { NodeId } from '../../../base/core/ids.ts';
import type { Runtime } from '../../../base/platform/runtime.ts';
import type { JoinTokenTable } from '../../../metadata/tables/join-token-table.ts';
import type { TrustedTime } from '../../../base/platform/trusted-time.ts';

export interface EnrollmentParts extends Pick<Runtime, 'clock' | 'random' | 'logger'> {
  readonly settings: Pick<NodeSettings, 'encryptionKeyFile' | 'clusterKeyFile' | 'tls'>;
  readonly layout: Pick<ClusterLayout, 'self' | 'file' | 'config' | 'node' | 'record' | 'change'>;
  readonly members: Pick<MemberTable, 'list' | 'ring' | 'isFinalized' | 'clusterVersion'>;
  /** Whether a node answers a request for its status now. */
  readonly isRunning: (node: NodeId) => Promise<boolean>;
  readonly time: TrustedTime;
  readonly tokens: JoinTokenTable;
  /** Derived from the cluster key with which the node started. */
  readonly tokenKey: Buffer;
  /** The cluster CA. */
  readonly authority: { readonly pem: string; readonly key: webcrypto.CryptoKey };
}
