// The inputs of a node: the shared configuration, its identity and its file paths.

import type { Config, NodeConfig } from './config.ts';
import type { SharedNatsSettings } from './shared-nats-settings.ts';

export interface NodeSettings {
  readonly config: Config;
  readonly node: NodeConfig;
  /** The node's data is in `<basePath>/node-<id>`. */
  readonly basePath: string;
  /** The node's metadata is in `<metadataPath>/node-<id>`. Absent: its location at the last start. */
  readonly metadataPath?: string;
  readonly encryptionKeyFile: string;
  /** The previous encryption key, during a key rotation. */
  readonly previousEncryptionKeyFile?: string;
  /**
   * The key from which the logins of the embedded NATS servers are derived. Absent: node-keys.ts chooses it.
   */
  readonly clusterKeyFile?: string;
  /** Whether the key of `[iam]` is the cluster key; absent: the data directory decides. */
  readonly usesIamKey?: boolean;
  /** Starts empty even if `basePath` contains data of the Go version. */
  readonly besideGoData?: boolean;
  /** Ignores the stored settings, except those for deletions, in case one prevents the start. */
  readonly ignoresClusterSettings?: boolean;
  /** Store Viperblock's chunks as full copies, unless an operator has chosen other fast-read options. */
  readonly viperblock?: boolean;
  /** Buckets to create at the start if they are missing. */
  readonly initialBuckets?: { readonly names: readonly string[]; readonly account: string };
  /** The erasure code to set once the cluster has enough machines, unless one was set before. */
  readonly firstCode?: { readonly k: number; readonly m: number } | undefined;
  /** Directories to add as disks at the start, unless they are disks of the node already. */
  readonly namedDisks?: readonly string[];
  /** Another NATS system on which the node serves S3 operations. */
  readonly sharedNats?: SharedNatsSettings;
  /** The certificate of the S3 endpoint. Absent: a local CA issues one in the data directory. */
  readonly tls?: { readonly certFile: string; readonly keyFile: string };
  /** A nats-server to use instead of the one on PATH or in the cache. */
  readonly natsServerBinary?: string;
  /** The environment of an embedded nats-server. Default: that of this process. */
  readonly natsServerEnvironment?: NodeJS.ProcessEnv;
}
