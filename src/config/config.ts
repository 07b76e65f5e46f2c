// Defines the validated configuration, which is plain frozen data with defaults applied, and queries on it.
//
// load-config.ts reads the file, and the parse-*.ts files validate it. One file describes the whole cluster;
// the flags of a process select which node it runs.

import type { ObjectOwnership } from '../contracts/bucket-settings.ts';
import { PredastoreError } from '../core/errors.ts';
import type { NodeId } from '../core/ids.ts';
import { isLoopback } from './address.ts';

export interface Config {
  /** Path of the file, for messages. */
  readonly file: string;
  readonly region: string;
  /** How shards travel between nodes. */
  readonly transport: 'quic' | 'tls';
  readonly erasure: ErasureConfig;
  /** Counts changes of the set of storage nodes; kept with every blob. */
  readonly ringEpoch: number;
  /** The file uses `[[host]]` entries, as written and read by Spinifex. */
  readonly hostEntries: boolean;
  /** Every node of the cluster in the order of their ids. */
  readonly nodes: readonly NodeConfig[];
  readonly credentials: readonly CredentialConfig[];
  readonly buckets: readonly BucketConfig[];
  readonly nats: NatsConfig;
  /** Identities of Spinifex beside those of this file; absent: none. */
  readonly iam?: IamConfig;
  readonly s3: S3Config;
  readonly reclaim: { readonly graceMs: number };
  readonly watermark: WatermarkConfig;
  readonly compaction: CompactionConfig;
  readonly segments: SegmentsConfig;
  readonly maintenance: MaintenanceConfig;
  /** The JSON access log of HTTP requests: a path, or `-` for standard output. Absent: disabled. */
  readonly accessLog: { readonly file?: string };
  /** Absent: the cluster wraps all KMS keys itself. */
  readonly vault?: VaultConfig;
  /** Replication destinations. */
  readonly sites: readonly SiteConfig[];
  /** UDP port at which every node takes bodies of NATS clients over QUIC; absent: bodies go over NATS. */
  readonly quicTickets?: { readonly port: number };
  /** Absent: no websites are served. */
  readonly website?: WebsiteConfig;
  /** Absent: `[ratelimit]` is not enabled. */
  readonly rateLimit?: RateLimitConfig;
  /** What the operator should know of this file: accepted settings that have no effect, doubtful choices. */
  readonly notices: readonly string[];
}

export interface WebsiteConfig {
  readonly port: number;
  /** Absent: the address of the S3 endpoint. */
  readonly host?: string;
  readonly tls: boolean;
  /** Domains whose subdomains name buckets. */
  readonly domains: readonly string[];
}

export interface RateConfig {
  /** Requests per second; 0: any number. */
  readonly rate: number;
  readonly burst: number;
}

/** What each gateway allows each account for each IAM action. */
export interface RateLimitConfig extends RateConfig {
  readonly actions: Readonly<Record<string, RateConfig>>;
}

export interface SiteConfig {
  readonly name: string;
  readonly endpoint: string;
  readonly region: string;
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  /** CA certificate file of the site. Absent: the system trust store. */
  readonly caFile?: string;
  /** The same as PEM text, for a site that was added at run time. */
  readonly ca?: string;
  /** Tells a site that was added at run time from an earlier one of the same name. */
  readonly id?: string;
  /** The accounts that may use it, or `*`; absent: the metadata says (replication/sites/site-access.ts). */
  readonly accounts?: readonly string[];
  /** Patterns for the source buckets that may use it; absent: the metadata says, by default all. */
  readonly buckets?: readonly string[];
  /** UDP port for copies over QUIC; absent: that of the endpoint. 0: none. */
  readonly quicPort?: number;
  /** Bandwidth limit. Absent: unlimited. 0: send only during `fullSpeed`. */
  readonly bytesPerSecondMax?: number;
  /** When the limit does not count; absent: it always does. */
  readonly fullSpeed?: DailyHours;
}

/** A daily window, in minutes after local midnight. `end` is exclusive and may fall on the next day. */
export interface DailyHours {
  readonly start: number;
  readonly end: number;
}

export type VaultLoginConfig =
  | { readonly kind: 'token'; readonly file: string }
  | {
      readonly kind: 'approle';
      readonly mount: string;
      readonly roleId: string;
      readonly secretIdFile: string;
    };

/** A Vault or OpenBao whose transit engine wraps keys for SSE-KMS. */
export interface VaultConfig {
  readonly address: string;
  /** The HTTPS addresses to which a standby may redirect. */
  readonly redirectAddresses: readonly string[];
  readonly login: VaultLoginConfig;
  readonly mount: string;
  readonly namespace?: string;
  readonly caFile?: string;
  readonly timeoutMs: number;
}

export interface SegmentsConfig {
  /** Use direct I/O for large shards under heavy load. */
  readonly directWrites: boolean;
}

export interface ErasureConfig {
  /** K: shards that carry the data. */
  readonly dataShards: number;
  /** M: shards that may be lost. */
  readonly parityShards: number;
  /** Durable shards a write needs before it is acknowledged: K … K+M. */
  readonly writeFloor: number;
}

/** One node: what it runs and where the others find it. Nearly always a process of its own. */
export interface NodeConfig {
  readonly id: NodeId;
  /** The node whose process runs this one as well: a further blob node of a `[[host]]`. */
  readonly runBy?: NodeId;
  /** The address the other nodes dial. */
  readonly host: string;
  readonly storage?: StorageConfig;
  readonly natsServer?: NatsServerConfig;
  /** Where this node answers S3, unless flags say otherwise; absent: no gateway. */
  readonly gateway?: { readonly host: string; readonly port: number };
  /** Locations the file may name per host; flags win over them. */
  readonly locations: NodeLocations;
}

export interface StorageConfig {
  readonly host: string;
  readonly port: number;
  /** Share of the data relative to the other nodes. */
  readonly weight: number;
  /** Nodes of one failure domain are expected to fail together. */
  readonly domain?: string;
  /** Pinned identity: hex of the node's ed25519 public key. */
  readonly peerId?: string;
}

export interface NatsServerConfig {
  readonly host: string;
  readonly port: number;
  readonly clusterPort: number;
  readonly monitorPort?: number;
}

export interface NodeLocations {
  readonly dataDirectory?: string;
  readonly tlsCertFile?: string;
  readonly tlsKeyFile?: string;
  readonly encryptionKeyFile?: string;
}

export interface CredentialConfig {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly accountId: string;
  readonly displayName: string;
  /** By which access control lists may name the account. */
  readonly email?: string;
  /** What the credential may do. Absent: everything within its account. */
  readonly policy?: readonly PolicyGrant[];
  /** As `S3Config.unlimitedListAccounts`, for this credential alone. */
  readonly unlimitedList?: true;
  /**
   * It acts in the buckets of every account, as the account that owns them. For the programs that run the
   * cloud.
   */
  readonly everyAccount?: true;
  /**
   * Spinifex's system key. Its access to every account, without a policy, is implied by the `[[host]]`
   * format rather than configured.
   */
  readonly systemKey?: true;
}

export interface PolicyGrant {
  /** Bucket name, `*` matches any run of characters. */
  readonly bucket: string;
  /** IAM actions such as `s3:GetObject`, `*` matches any run of characters. */
  readonly actions: readonly string[];
}

export interface BucketConfig {
  readonly name: string;
  readonly region: string;
  readonly public: boolean;
  readonly accountId: string;
}

export type NatsLogin =
  | { readonly kind: 'none' }
  | { readonly kind: 'nkey'; readonly seedFile: string }
  | { readonly kind: 'credentials'; readonly file: string }
  | { readonly kind: 'token'; readonly file: string }
  /** Written into the configuration itself, as the Go version had it. */
  | { readonly kind: 'token-text'; readonly token: string }
  | { readonly kind: 'password'; readonly user: string; readonly passwordFile: string };

export interface NatsConfig {
  /** An external NATS. Empty: every node with a `[[db]]` entry runs a server of its own. */
  readonly urls: readonly string[];
  readonly login: NatsLogin;
  /** How to log in to the system account of somebody else's NATS. */
  readonly system?: NatsLogin;
  /** Reads trust the stream leader without confirmation, although it may be partitioned. */
  readonly believesLeader: boolean;
  readonly tls?: { readonly caFile?: string; readonly certFile?: string; readonly keyFile?: string };
  /** Whether embedded servers encrypt; absent: where one of them is not on a loopback address. */
  readonly embeddedTls?: boolean;
  readonly allowUnsafeSync: boolean;
  readonly syncIntervalAlways: boolean;
  /** Monitoring ports of the external NATS, which say whether that is true. */
  readonly monitorUrls: readonly string[];
  readonly queueGroup: string;
  /** Where a node waits for replies on the external NATS; absent: the usual `_INBOX`. */
  readonly inboxPrefix?: string;
  /** Whether callers on the bus are who their headers say, or have to sign. */
  readonly trust: 'header' | 'signed';
  /** Replicas of the streams. If absent, they follow from the parity and the number of servers. */
  readonly replicas?: number;
  /** Bytes JetStream may use on the disk of each embedded server. */
  readonly maxFileStoreBytes: number;
  /** Messages that the metadata stream keeps; older records are on the nodes only. */
  readonly streamMessages: number;
}

export interface IamConfig {
  /** The key under which Spinifex seals secrets: 32 bytes that all its services share. */
  readonly masterKeyFile: string;
  /** Spinifex's NATS, where it is not the one of `[nats]`. */
  readonly nats?: {
    readonly url: string;
    readonly login: NatsLogin;
    readonly tls?: { readonly caFile: string };
  };
  /** The bucket of access keys, where it has another name than Spinifex's own. */
  readonly accessKeysBucket?: string;
}

export interface S3Config {
  /** HTTPS. `false` serves plain HTTP on the same port, with a warning unless the address is loopback. */
  readonly tls: boolean;
  readonly minTlsVersion: 'TLSv1.2' | 'TLSv1.3';
  /** A second, plain listener; `plainListenerOf` says where a node has it. */
  readonly http?: { readonly host?: string; readonly port: number };
  /**
   * UDP port where copies from other sites may come over QUIC; absent: the number of the S3 port. 0: none.
   */
  readonly quicPort?: number;
  /** Domains whose first label is the bucket (virtual-hosted style). */
  readonly domains: readonly string[];
  /** Host names that never begin with a bucket; `*` stands for every name outside `domains`. */
  readonly pathStyleHosts: readonly string[];
  /**
   * Accounts whose listings come as one page when the client names no size: for programs that never ask for a
   * second page and take what is missing for deleted.
   */
  readonly unlimitedListAccounts: readonly string[];
  /**
   * GetObject and HeadObject of a gateway go to the node in its own process without a message (decision
   * 0006).
   */
  readonly directCalls: boolean;
  /** The memory budget of transfers. Absent: it is derived from the node's memory limit. */
  readonly transferMemoryBytes?: number;
  /** Addresses and ranges of proxies that are trusted to report the client address and protocol. */
  readonly trustedProxies: readonly string[];
  /** Take keys of clients (SSE-C) over connections without TLS, where they can be read on the way. */
  readonly plainCustomerKeys: boolean;
  /** Where requests signed with version 2 are taken: nowhere, in presigned URLs, or in headers too. */
  readonly signatureV2: 'none' | 'presigned' | 'all';
  /** New buckets begin with a public-access block, as on AWS. */
  readonly blockPublicAccess: boolean;
  /**
   * New buckets refuse uploads under keys of clients (SSE-C) until that is changed, as on AWS since April
   * 2026.
   */
  readonly blockCustomerKeys: boolean;
  /** Replica headers need a policy that names the action; `s3:*` is not enough. */
  readonly explicitReplicaPermission: boolean;
  /**
   * Who owns what is written to new buckets that say nothing of it; AWS's default is `BucketOwnerEnforced`,
   * where buckets take no ACLs.
   */
  readonly objectOwnership: ObjectOwnership;
  /** Serve Prometheus metrics. */
  readonly metrics: boolean;
  /** The bearer token for metrics that identify tenants; without it they are not served. */
  readonly metricsToken?: string;
  /** Serve the page at `/-/console`, and operators' calls over HTTP. */
  readonly console: boolean;
}

export interface CompactionConfig {
  /** Time between checks for mostly dead segments; zero: only when the disk runs full. */
  readonly intervalMs: number;
  /** Bytes moved per second at most. */
  readonly bytesPerS: number;
}

export interface WatermarkConfig {
  /** Fraction of the disk that is free: below it, writers are told that space runs out. */
  readonly nearFullFraction: number;
  /** Fraction of the disk that is free: below it, writes are refused. */
  readonly fullFraction: number;
}

/** Background maintenance, and how much of a node it may take. */
export interface MaintenanceConfig {
  /** Shards rebuilt or moved, bytes per second of one node. */
  readonly bytesPerSecondMax: number;
  readonly repair: { readonly enabled: boolean; readonly workers: number; readonly intervalMs: number };
  readonly scrub: {
    readonly enabled: boolean;
    readonly periodMs: number;
    readonly bytesPerSecondMax: number;
  };
  readonly orphans: { readonly enabled: boolean; readonly graceMs: number; readonly intervalMs: number };
  readonly lifecycle: {
    readonly enabled: boolean;
    /** Time between checks for a due pass. */
    readonly intervalMs: number;
    readonly deletionsPerSecondMax: number;
    /** For tests: how long a day of a rule is, without rounding to midnight. */
    readonly debugDayMs?: number;
  };
  /** Periodic metadata backups on each node. */
  readonly copies: {
    readonly enabled: boolean;
    readonly intervalMs: number;
    /** Number of backups to retain. */
    readonly keep: number;
    /** Measured before compression. */
    readonly bytesPerSecondMax: number;
  };
}

/** The node a process was told to be. */
export function nodeOf(config: Config, id: number): NodeConfig {
  const found = config.nodes.find((node) => node.id === id);
  if (found !== undefined) return found;
  const known = config.nodes.map((node) => node.id).join(', ');
  throw new PredastoreError(
    'invalid-config',
    `${config.file}: there is no node ${id}. Use --node with one of: ${known}.`,
  );
}

/** Where a node also answers S3 without TLS; undefined: nowhere. */
export function plainListenerOf(
  { nodes, s3 }: Pick<Config, 'nodes' | 's3'>,
  { host: own }: NodeConfig,
): { readonly host: string; readonly port: number } | undefined {
  if (s3.http === undefined) return undefined;
  // Nodes at loopback addresses share a machine, and only one of them can have 127.0.0.1.
  const neighbours = nodes.filter(({ host, gateway }) => gateway !== undefined && isLoopback(host));
  const usual = neighbours.length > 1 && isLoopback(own) ? own : '127.0.0.1';
  return { host: usual, ...s3.http };
}

/** The nodes that an `s3d` can be told to be. */
export function processNodes({ nodes }: Pick<Config, 'nodes'>): readonly NodeConfig[] {
  return nodes.filter(({ runBy }) => runBy === undefined);
}

/** A node that stores shards. */
export type StorageNode = NodeConfig & { readonly storage: StorageConfig };
export type NatsNode = NodeConfig & { readonly natsServer: NatsServerConfig };

export function storageNodes(config: Pick<Config, 'nodes'>): readonly StorageNode[] {
  return config.nodes.filter((node): node is StorageNode => node.storage !== undefined);
}

/** Nodes whose NATS server is ours to run; none when the cluster uses an external one. */
export function natsNodes(config: Pick<Config, 'nodes' | 'nats'>): readonly NatsNode[] {
  if (config.nats.urls.length > 0) return [];
  return config.nodes.filter((node): node is NatsNode => node.natsServer !== undefined);
}

/** Where clients of the control plane connect. */
export function natsUrls(config: Pick<Config, 'nodes' | 'nats'>): readonly string[] {
  if (config.nats.urls.length > 0) return config.nats.urls;
  return natsNodes(config).map(({ natsServer }) => `nats://${natsServer.host}:${natsServer.port}`);
}

/** Whether connections to embedded servers, and between them, are encrypted. */
export function natsEncrypted(config: Pick<Config, 'nodes' | 'nats'>): boolean {
  const servers = natsNodes(config);
  if (servers.length === 0) return false;
  return config.nats.embeddedTls ?? servers.some(({ natsServer }) => !isLoopback(natsServer.host));
}
