// The inputs of a node: the shared configuration, its identity, its file paths and its runtime dependencies.

import type { Config, NodeConfig } from './config.ts';
import type { SharedNatsSettings } from './shared-nats-settings.ts';
import type { Clock } from '../../base/platform/clock.ts';
import type { Logger, LogLevel } from '../../base/platform/log.ts';
import type { Metrics } from '../../base/platform/metrics.ts';
import type { Random } from '../../base/platform/random.ts';
import type { Tracer } from '../../base/platform/tracer.ts';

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
  /** Give Spinifex's volume bucket the fast-read options for Viperblock, if it has none. */
  readonly viperblock?: boolean;
  /** Another NATS system on which the node serves S3 operations. */
  readonly sharedNats?: SharedNatsSettings;
  /** The certificate of the S3 endpoint. Absent: a local CA issues one in the data directory. */
  readonly tls?: { readonly certFile: string; readonly keyFile: string };
  /** A nats-server to use instead of the one on PATH or in the cache. */
  readonly natsServerBinary?: string;
  /** The environment of an embedded nats-server. Default: that of this process. */
  readonly natsServerEnvironment?: NodeJS.ProcessEnv;
}

/** The shared services that every component receives, instead of using globals. */
export interface Runtime {
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  /** The log level, for threads that need a logger of their own. Absent: they log nothing. */
  readonly logLevel?: LogLevel;
  readonly metrics: Metrics;
  /** Absent: tracing is disabled. */
  readonly tracer?: Tracer | undefined;
}
