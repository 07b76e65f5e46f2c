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
  /** Data of this node lies in `<basePath>/node-<id>`. */
  readonly basePath: string;
  /** Its metadata lies in `<metadataPath>/node-<id>`; absent: where it was at the last start. */
  readonly metadataPath?: string;
  readonly encryptionKeyFile: string;
  /** The encryption key before, while it is being changed. */
  readonly previousEncryptionKeyFile?: string;
  /** Where the logins of the embedded NATS servers come from; absent: node-keys.ts chooses. */
  readonly clusterKeyFile?: string;
  /** Whether the key of `[iam]` is the cluster key; absent: the data directory decides. */
  readonly usesIamKey?: boolean;
  /** Start empty although data of the Go version lies in `basePath`. */
  readonly besideGoData?: boolean;
  /** Give Spinifex's volume bucket the fast-read options for Viperblock, if it has none. */
  readonly viperblock?: boolean;
  /** Another NATS system on which the node serves S3 operations. */
  readonly sharedNats?: SharedNatsSettings;
  /** Of the S3 endpoint. Absent: a local authority makes one in the data directory. */
  readonly tls?: { readonly certFile: string; readonly keyFile: string };
  /** A nats-server to use instead of the one on PATH or in the cache. */
  readonly natsServerBinary?: string;
  /** What an embedded nats-server is started with; absent: what this process was. */
  readonly natsServerEnvironment?: NodeJS.ProcessEnv;
}

/** What every part of the process is handed instead of reaching for globals. */
export interface Runtime {
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  /** The level of `log`, for threads that need a logger of their own. Absent: they log nothing. */
  readonly logLevel?: LogLevel;
  readonly metrics: Metrics;
  /** Absent: tracing is disabled. */
  readonly tracer?: Tracer | undefined;
}
