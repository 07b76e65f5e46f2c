// What the main thread and a gateway worker ask of each other. Both run the same release, so it has no
// version.

import type { Credential, CredentialEntry } from '../../auth/credentials.ts';
import type { OperationName } from '../../contracts/operations.ts';
import type { ByteRange, DigestAlgorithm, DigestClaim, SenderSpeed } from '../../base/core/body.ts';
import type { NodeId } from '../../base/core/ids.ts';
import type { AccessRecord } from '../gateway/access-record.ts';
import type { GatewayOptions } from '../gateway/gateway.ts';
import type { Readiness } from '../gateway/node-routes.ts';
import type { RequestContext } from '../gateway/s3-client.ts';
import type { Traffic } from '../gateway/traffic-meter.ts';
import type { LogLevel } from '../../base/platform/log.ts';
import type { PressureKind } from '../../base/platform/pressure.ts';
import type { ShardOnDisks, ShardKey } from '../../base/core/shard-key.ts';
import type { BlobRecord } from '../../contracts/records.ts';
import type { CallOptions } from '../../net/client/call.ts';
import type { TransportOptions } from '../../net/transport/create-transport.ts';
import type { ReadOrder } from '../../objects/read/deferred-read.ts';
import type { LentShard } from '../../storage/borrowed-shards.ts';
import type { NodeLocation } from '../../storage/shards/client/node-connection.ts';
import type { ThreadMemory } from './thread-plan.ts';
import type { ListingOrder } from '../service/listing/deferred-listing.ts';
import type { Series } from './relayed-metrics.ts';

/** The options of the gateway that are not plain data. A worker has its own implementation of each. */
export const LIVE_OPTIONS = [
  'admitAnonymous',
  'client',
  'clock',
  'console',
  'credentials',
  'isCertified',
  'join',
  'logger',
  'mayOperate',
  'metrics',
  'nodeHosts',
  'onAccess',
  'pressure',
  'random',
  'readiness',
  'reserveMemory',
  'tracer',
  'traffic',
] as const satisfies readonly (keyof GatewayOptions)[];

export type PlainOptions = Omit<GatewayOptions, (typeof LIVE_OPTIONS)[number]>;

export interface ReadSettings {
  readonly memory: ThreadMemory;
  readonly workers: number;
  readonly transport: TransportOptions['kind'];
  readonly nodeKeyFile: string;
}

/** The settings that never change until the node restarts. */
export interface ProcessSettings {
  readonly node: NodeId;
  readonly logLevel: LogLevel;
  readonly configuredKeys: readonly CredentialEntry[];
  /** The key of `SessionTokens`. */
  readonly sessionKey: Uint8Array;
  readonly consoleDirectory: string;
  readonly clusterCa: string | undefined;
  /** Undefined if workers read no shards. */
  readonly reading: ReadSettings | undefined;
}

/** The `workerData` of a worker. */
export interface WorkerSettings extends ProcessSettings {
  readonly worker: number;
  readonly options: PlainOptions;
  readonly hasConsole: boolean;
  readonly isTracing: boolean;
}

export interface Certificate {
  readonly key: string;
  readonly cert: string;
  readonly minVersion: 'TLSv1.2' | 'TLSv1.3';
}

/** The address on which the main thread listens. */
export interface ListenAddress {
  readonly host: string;
  readonly port: number;
  readonly connectionsMax: number;
}

/** The state that the gateway reads synchronously, of which each worker therefore needs a copy. */
export interface NodeState {
  readonly pressure: PressureKind | undefined;
  readonly nodeHosts: readonly string[];
  /** The other storage nodes. */
  readonly peers: readonly Peer[];
}

export interface Peer extends NodeLocation {
  readonly id: NodeId;
}

/** A node has started, or announces its shutdown. */
export interface PeerEvent {
  readonly node: NodeId;
  readonly kind: 'return' | 'shutdown';
}

/** The digest is in base64. */
export type EncodedClaim = Omit<DigestClaim, 'digest'> & { readonly digest: string };

/** A request body that the main thread reads with `readUpload`. */
export interface UploadOffer {
  readonly id: number;
  readonly lengthBytes: number;
  readonly announced: readonly DigestAlgorithm[];
  readonly claims: readonly EncodedClaim[];
}

export interface UploadRead {
  readonly id: number;
  /** Present if the reader borrows the chunks (`BodyBytes`). */
  readonly sender: SenderSpeed | undefined;
}

export interface UploadPortion {
  readonly bytes: Uint8Array;
  /** Present in the last portion. */
  readonly claims?: readonly EncodedClaim[];
}

/** A reply body that the worker reads with `readDownload`, and then releases. */
export interface DownloadOffer {
  readonly id: number;
  readonly lengthBytes: number;
}

export interface DownloadPortion {
  readonly bytes: Uint8Array;
  /** Whether the memory reservation covers the next portion while this one is being sent. */
  readonly mayReadAhead: boolean;
}

export interface Call {
  readonly operation: string;
  readonly parameters: object;
  readonly context: RequestContext;
  /** Equal for calls that share one context object. */
  readonly contextId: number;
  /** Names the signal for `abort`. */
  readonly signalId: number | undefined;
  /** All other options, which are plain data. */
  readonly options: Omit<CallOptions, 'context' | 'body' | 'signal'>;
  readonly upload: UploadOffer | undefined;
  /** See `OperationCall`. */
  readonly defersBody: boolean;
}

/** A body that the main thread reads. */
export interface RelayedBody {
  /** A short body. */
  readonly bytes: Uint8Array | undefined;
  readonly download: DownloadOffer | undefined;
}

/** A body that the worker reads. */
export interface ReadOffer {
  readonly order: ReadOrder;
  /** That of a long body, which the worker must end with `endRead` or `resumeRead`. */
  readonly id: number | undefined;
}

export interface CallAnswer extends RelayedBody {
  readonly result: Readonly<Record<string, unknown>>;
  readonly headers: Readonly<Record<string, string>>;
  /** False if no access log wants the request that made this call. */
  readonly isLogged: boolean;
  /** If it is present, `bytes` is the exported cipher of an object that has one. */
  readonly read?: ReadOffer;
  /** If it is present, `bytes` is the excerpt. */
  readonly listing?: ListingOrder;
}

export interface JoinCall {
  readonly url: string | undefined;
  readonly method: string | undefined;
  readonly contentLength: string | undefined;
  readonly remoteAddress: string | undefined;
  readonly upload: UploadOffer;
}

export interface JoinAnswer {
  readonly status: number;
  readonly headers: Readonly<Record<string, string | number>>;
  readonly text: string;
}

/** What a worker has counted since its last report. */
export interface Report {
  readonly series: readonly Series[];
  readonly traffic: Traffic;
}

/** Both threads have this method. */
export interface PoolMethods {
  /** Takes an empty buffer in exchange for one that has carried a portion of a body. */
  refill(spare: { bytes: Uint8Array }): void;
}

export interface MainMethods extends PoolMethods {
  call(call: Call): Promise<CallAnswer>;
  abort(signalId: number): void;
  readDownload(id: number): Promise<DownloadPortion>;
  releaseDownload(id: number): void;
  /** These three are the methods of a `DeferredRead`. */
  reviewRead(id: number): boolean;
  resumeRead(rest: { id: number; offset: number }): Promise<RelayedBody>;
  endRead(id: number): void;
  lendShard(key: ShardKey): LentShard | undefined;
  takeShardBack(loan: { id: number; latencyMs: number }): void;
  /** Resolves with undefined if the shard is absent. */
  getShard(part: {
    node: NodeId;
    key: ShardOnDisks;
    range: ByteRange;
  }): Promise<(RelayedBody & { shardBytes: number }) | undefined>;
  reportDamage(shard: { blob: BlobRecord; index: number }): void;
  findKey(key: {
    id: string;
    sessionToken: string | undefined;
    heldMs: number;
  }): Promise<Credential | undefined>;
  mayOperate(call: { context: RequestContext; operation: string }): Promise<boolean>;
  admitAnonymous(call: { operation: OperationName; bucket: string }): Promise<void>;
  /** Resolves with the id for `endReservation`. */
  reserveMemory(wanted: { accountId: string | undefined; bytes: number }): Promise<number>;
  endReservation(id: number): void;
  join(call: JoinCall): Promise<JoinAnswer | undefined>;
  readiness(none: undefined): Promise<Readiness>;
  renderMetrics(options: { readonly withTenants: boolean } | undefined): Promise<string>;
  report(report: Report): void;
  logAccess(record: AccessRecord): void;
  /** A line of the JSON log. Only the main thread writes to standard output. */
  log(line: string): void;
}

export interface WorkerMethods extends PoolMethods {
  ping(none: undefined): void;
  listen(listener: { address: ListenAddress; certificate: Certificate }): Promise<void>;
  secure(certificate: Certificate): Promise<void>;
  setState(state: NodeState): void;
  setHeld(isHeld: boolean): void;
  setFailover(isOn: boolean): void;
  /**
   * Empties the buffer pool of the thread, and starts a garbage collection. Near the limit the cache goes
   * too.
   */
  releaseMemory(isNearLimit: boolean): void;
  notePeer(event: PeerEvent): void;
  /** Resolves with whether the running requests ended within the limit. */
  drain(limitMs: number): Promise<boolean>;
  readUpload(read: UploadRead): Promise<UploadPortion>;
  /** Sends a `report` before it answers. */
  reportNow(none: undefined): void;
  /** Resolves when all connections have ended and everything is reported. */
  close(drainMs: number): Promise<void>;
}
