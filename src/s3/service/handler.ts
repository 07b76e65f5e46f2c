// Defines the typed form of an operation handler, its adapter to the untyped handlers of bus/, and the
// dependencies that handlers receive (`ServiceParts`).

import type { ChangeDelays } from '../../metadata/leases/change-delays.ts';
import type { LeasedRecords } from '../../metadata/leases/leased-records.ts';
import type { OperationCall, OperationHandler, OperationReply } from '../../net/bus/rpc/operation.ts';
import type { ObjectOwnership } from '../../contracts/bucket-settings.ts';
import type { SnapshotBuckets } from '../../contracts/snapshot-buckets.ts';
import type { UsageTable } from '../../contracts/usage.ts';
import type { OperationName, ReplyOf, RequestOf } from '../../contracts/operations.ts';
import { withoutUndefined } from '../../contracts/config/schema.ts';
import type { AccountDirectory, IdentitySource } from '../../auth/identity.ts';
import type { Sessions } from '../../auth/sessions/sessions.ts';
import type { BucketStore } from '../../objects/buckets/bucket-store.ts';
import type { CustomerKey } from '../../objects/customer-key.ts';
import type { LossReports } from '../../objects/maintenance/lost/loss-reports.ts';
import type { MultipartStore } from '../../objects/multipart-store.ts';
import type { ObjectStore } from '../../objects/object-store.ts';
import type { CounterMetric } from '../../base/platform/metrics.ts';
import type { RateLimiter } from '../rate-limits/rate-limiter.ts';
import type { ChangeFeed } from '../watch/change-feed.ts';
import type { AccountRemoval } from './access/account-remover.ts';
import type { UserKeyStore } from './user-key-store.ts';
import type { WriteTokens } from './objects/write-tokens.ts';
import type { RequestBarrier } from '../../metadata/records/commits.ts';
import type { TrustedTime } from '../../base/platform/trusted-time.ts';

export type AdminAnswers<Names extends OperationName> = {
  readonly [Name in Names]: (request: RequestOf<Name>) => Promise<ReplyOf<Name>>;
};

/** The KMS key for a new object, with its newest secret. */
export interface ChosenKey {
  readonly arn: string;
  readonly generation: number;
  readonly secret: CustomerKey;
}

/** The cluster's own keys for objects (SSE-KMS). */
export interface KeyService {
  /**
   * Finds a key by id, ARN or alias. Without a name it returns the account's default key, which is created on
   * first use. Throws AWS's error if the key is unusable. `permit` is called first with the ARN, so that an
   * unauthorized caller learns nothing about the key's state.
   */
  choose(
    account: string,
    name: string | undefined,
    permit?: (arn: string) => Promise<void>,
  ): Promise<ChosenKey>;
  /** The ARN and alias that `choose` would use. It neither creates a key nor checks its state. */
  describe(account: string, name: string | undefined): { readonly arn: string; readonly alias: string };
}

/** This node's copy of the metadata, which `buckets.resolve` and `identities` answer from. */
export interface LocalView {
  barrier(): RequestBarrier;
  /** A text that changes when the bucket, the access key, any role or any revocation changes in the view. */
  accessState(bucketName: string, accessKeyId: string): string;
}

/** Everything the operations need. No part is optional, because its absence could skip a check. */
export interface ServiceParts {
  readonly objects: ObjectStore;
  readonly multipart: MultipartStore;
  readonly buckets: BucketStore;
  readonly snapshotBuckets: SnapshotBuckets;
  readonly view: LocalView;
  readonly losses: Pick<LossReports, 'ofBucket' | 'ofVersion' | 'lastDiscardOf'>;
  /** Reads of write-once keys without a barrier, and the waits that they need. */
  readonly leases: {
    readonly records: Pick<LeasedRecords, 'find'>;
    readonly delays: Pick<ChangeDelays, 'isDelaying' | 'wait' | 'noted'>;
  };
  readonly changeFeed: Pick<ChangeFeed, 'poll' | 'positionOf'>;
  readonly writeTokens: Pick<WriteTokens, 'issue' | 'run' | 'cancel'>;
  readonly identities: IdentitySource;
  readonly sessions: Sessions;
  readonly accounts: AccountDirectory;
  /** The time, for conditions of policies. */
  readonly nowMs: () => number;
  /** For locks, and for stored times from which an age counts. */
  readonly time: TrustedTime;
  /** The one region of this store. */
  readonly region: string;
  /** Requests may name any region, which then stands for `region`. */
  readonly anyRegion: boolean;
  /** The origins that may use buckets without CORS rules. */
  readonly defaultCorsOrigins: readonly string[];
  /** See acl/ignored-acls.ts. */
  readonly ignoresCannedAcls: boolean;
  /** `[s3] minio_dialect`. */
  readonly minioDialect: boolean;
  /**
   * Accounts whose listings without `MaxKeys` are returned as one page of up to `LIST_KEYS_UNLIMITED_MAX`
   * entries. This serves programs that never paginate and treat missing keys as deleted.
   */
  readonly unlimitedListAccounts: ReadonlySet<string>;
  /** Credentials with unlimited listings, by principal ARN. */
  readonly unlimitedListPrincipals: ReadonlySet<string>;
  /** Credentials that act in the buckets of every account, by principal ARN. */
  readonly everyAccountPrincipals: ReadonlySet<string>;
  /** The keys of the configuration file, by principal ARN. */
  readonly configuredPrincipals: ReadonlySet<string>;
  /** Undefined: no Spinifex manages accounts. */
  readonly accountRemoval: AccountRemoval | undefined;
  /** Counts the pages that exceeded AWS's limit, which shows whether unlimited listings are still needed. */
  readonly unlimitedPages: CounterMetric;
  /** Replica headers need a policy that names the action, even in the bucket's own account. */
  readonly explicitReplicaPermission: boolean;
  /** New buckets begin with all four switches of a public-access block on. */
  readonly blockPublicAccess: boolean;
  /** New buckets block SSE-C by default. */
  readonly blockCustomerKeys: boolean;
  /** The ownership of new buckets whose request names none. */
  readonly objectOwnership: ObjectOwnership;
  /** Whether the cluster defines storage classes. Absent: it does not. */
  readonly definesClasses?: () => boolean;
  readonly usage: UsageTable;
  readonly rateLimits: RateLimiter;
  /** Learns of each proxy that leaves an address in doubt which a policy needs, for `doctor`. */
  readonly unlistedProxies: { note(address: string): void };
  readonly userKeys: UserKeyStore;
  readonly keyService: KeyService;
}

/** Replies are never modified, so they can contain parts of records without copying. */
type DeepReadonly<T> = T extends object ? { readonly [Field in keyof T]: DeepReadonly<T[Field]> } : T;

export type Result<Name extends OperationName> = DeepReadonly<ReplyOf<Name>>;

interface TypedReply<Name extends OperationName> extends Omit<OperationReply, 'result'> {
  readonly result: Result<Name>;
}

export type TypedHandler<Name extends OperationName> = (
  request: Readonly<RequestOf<Name>>,
  call: OperationCall,
) => Promise<TypedReply<Name>>;

/**
 * Adapts a typed handler to the bus. The cast is safe because the bus has validated the parameters against
 * the declaration that their type derives from.
 */
export function untyped<Name extends OperationName>(handler: TypedHandler<Name>): OperationHandler {
  return (call) => {
    const request = call.parameters as unknown as Readonly<RequestOf<Name>>;
    return handler(request, call);
  };
}

/** Every operation of the contract has its handler: a missing one does not compile. */
export type OperationTable = Readonly<Record<OperationName, OperationHandler>>;

/** Returns a table in which `wrap` has replaced each handler. */
export function mapHandlers<Name extends OperationName, Handler>(
  table: Readonly<Record<Name, Handler>>,
  wrap: (handler: Handler, name: Name) => OperationHandler,
): Record<Name, OperationHandler> {
  const entries = (Object.keys(table) as Name[]).map((name) => [name, wrap(table[name], name)]);
  return Object.fromEntries(entries) as Record<Name, OperationHandler>;
}

type ResultHandler<Name extends OperationName> = (
  request: Readonly<RequestOf<Name>>,
  call: OperationCall,
) => Result<Name> | Promise<Result<Name>>;

/** Builds the handlers of operations whose reply has neither headers nor a body. */
export function resultHandlers<Names extends OperationName>(handlers: {
  readonly [Name in Names]: ResultHandler<Name>;
}): Record<Names, OperationHandler> {
  return mapHandlers<Names, unknown>(handlers, (_, name) =>
    untyped<Names>(async (request, call) => ({ result: await handlers[name](request, call) })),
  );
}

/** Releases the body of a reply that will not be sent. */
export async function discardReply({ body }: OperationReply): Promise<void> {
  await body?.bytes[Symbol.asyncIterator]().return?.();
}

/** An object without the fields that are undefined. */
export function definedFields<T extends object>(fields: { [Field in keyof T]: T[Field] | undefined }): T {
  for (const name in fields) {
    if (fields[name] === undefined) return withoutUndefined(fields) as T;
  }
  return fields as T;
}
