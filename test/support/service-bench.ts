// A service over in-memory stores, called the way the bus calls it: validated request in, validated reply out.

import { loadSources } from '../../scripts/contracts/sources.ts';
import type { CallContext, OperationReply } from '../../src/net/bus/rpc/operation.ts';
import { operationNames, type OperationName, type ReplyOf } from '../../src/contracts/operations.ts';
import { S3Error } from '../../src/contracts/s3-errors.ts';
import { LOCK_DAYS_MAX } from '../../src/contracts/snapshot-schedules.ts';
import { validateReply, validateRequest, withoutAbsent } from '../../src/contracts/validators.ts';
import { policyOfGrants, type ConfiguredGrant } from '../../src/auth/configured-policy.ts';
import { ConfiguredCredentials } from '../../src/auth/credentials.ts';
import { accountOfArn } from '../../src/auth/identity.ts';
import { bodyOf, type IncomingBody } from '../../src/base/core/body.ts';
import { requestPipeline } from '../../src/s3/service/pipeline.ts';
import { createService } from '../../src/s3/service/service.ts';
import { MemoryBucketStore } from './memory-bucket-store.ts';
import { MemoryObjectStore } from './memory-object-store.ts';
import { ObjectBench } from './object-bench.ts';
import { iamOperations } from '../../src/features/iam/start-iam.ts';
import { keyOperations } from '../../src/features/keys/operations.ts';
import { kmsOperations } from '../../src/features/kms/start-kms.ts';
import { renameOperations } from '../../src/features/rename/start-rename.ts';
import { replicationOperations } from '../../src/features/replication/operations.ts';
import { signInOperations } from '../../src/features/sts/sign-in.ts';
import { stsOperations } from '../../src/features/sts/operations.ts';
import { notificationOperations } from '../../src/features/events/notification-operations.ts';
import { snapshotOperations } from '../../src/features/snapshots/operations.ts';
import { lockReportOperations } from '../../src/features/spinifex/account-removal/lock-report.ts';
import { withAccountRemoval } from '../../src/features/spinifex/account-removal/operations.ts';
import { webhookOperations } from '../../src/features/webhooks/operations.ts';
import { resultHandlers, type OperationTable, type ServiceParts } from '../../src/s3/service/handler.ts';
import { timeOf } from './open-gate.ts';

let published: ReturnType<typeof loadSources> | undefined;

/** Whether subjects/ lists the error for the operation. */
async function isDeclared(operation: OperationName, code: string): Promise<boolean> {
  published ??= loadSources('.');
  return (await published).operations.some(({ name, errors }) => name === operation && errors.includes(code));
}

export const ACCOUNT = '123456789012';
export const OTHER_ACCOUNT = '999999999999';
export const REGION = 'ap-southeast-2';

export interface Asked {
  readonly origin?: CallContext['origin'];
  readonly account?: string | undefined;
  readonly principalArn?: string;
  readonly sessionToken?: string;
  readonly body?: IncomingBody | string;
}

export type TypedReply<Name extends OperationName> = OperationReply & { readonly result: ReplyOf<Name> };

const MAINTENANCE: ReplyOf<'AdminMaintenance'> = {
  node_id: '1',
  repair: {
    running: false,
    rebuilt_shards: 0,
    rebuilt_bytes: 0,
    failures: 0,
    journal_paid: 0,
    journal_postponed: 0,
    sweep_blobs: 0,
    sweep_lost: 0,
    sweep_owed: 0,
    sweep_failed: 0,
    sweep_completed: '',
    sweep_total: 0,
    sweep_moving: 0,
    eta_seconds: 0,
    moved_shards: 0,
    moved_bytes: 0,
  },
  scrub: {
    running: false,
    shards: 0,
    shards_in_store: 0,
    damaged: 0,
    bytes_per_second: 0,
    started: '',
    completed: '',
  },
  orphans: { running: false, shards: 0, suspects: 0, collected: 0, held: '', completed: '' },
};

/** Stands in for a part that the bench lacks. Each method throws, unless `working` has it. */
function absent(code: S3Error['code'] = 'InvalidRequest', working = {}): never {
  const refuse = (): never => {
    throw new S3Error(code, 'The bench lacks this part.');
  };
  return new Proxy(working, { get: (own, name) => own[name] ?? refuse }) as never;
}

/** The stores in memory cannot rename, so the bench refuses a rename after it was authorized. */
async function authorizeRename({ objects }, { bucket, source, permit }) {
  const found = await objects.head({ bucket, key: source.key, conditions: {} });
  if (found.kind !== 'found') return { kind: 'no-such-key' };
  await permit({ source: found.record });
  return { kind: 'conflict' };
}

/** Its stores lack the objects of `objects`, so a copy of one fails, but only after it was authorized. */
function multipartBeside(objects) {
  const { multipart } = new ObjectBench();
  const copy = async (request, signal) => {
    const found = await objects.head({ ...request.source, conditions: {} });
    if (found.kind === 'found') await request.source.permit(found.record);
    return multipart.copy(request, signal);
  };
  return { ...multipart, copy };
}

/** The handlers that a node and its features add to the S3 service. Other admin operations are refused. */
function otherHandlers(parts) {
  const noSts = {
    ...parts.sts,
    ...Object.fromEntries(['sessions', 'roles', 'ownKeys'].map((name) => [name, absent('InvalidRequest')])),
  };
  const stsParts = parts.sts === WITHOUT_NODE.sts ? { ...parts, sts: noSts } : parts;
  const cluster = absent('ServiceUnavailable');
  const admin = operationNames.filter((name) => name.startsWith('Admin'));
  const webhooks = absent('InvalidRequest', { listFor: () => ({ Webhooks: [] }) });
  return {
    ...resultHandlers(Object.fromEntries(admin.map((name) => [name, cluster[name]]))),
    ...resultHandlers({
      AdminStatus: async () => ({
        node_id: '1',
        state: 'Leader',
        leader: 'n1',
        leader_addr: '',
        term: '0',
        commit_index: '7',
        applied_index: '7',
        is_leader: true,
      }),
      AdminMaintenance: async () => MAINTENANCE,
      AdminTraffic: () => ({ seconds: 15, until: '', samples: [] }),
      AdminMembership: async () => ({ epoch: 1, source: 'configuration', changed: '', nodes: [] }),
    }),
    ...iamOperations(parts),
    ...lockReportOperations(parts),
    ...notificationOperations(parts),
    ...snapshotOperations(parts),
    ...keyOperations(absent('ServiceUnavailable'), parts, async () => ({})),
    ...kmsOperations(parts.keyService),
    ...renameOperations(parts, parts.renameStore ?? ((request) => authorizeRename(parts, request))),
    ...replicationOperations(parts, parts.sites ?? { access: absent(), admin: absent() }, {
      releaseFor: async () => undefined,
    }),
    ...signInOperations({ ...stsParts, signIn: absent() }),
    ...stsOperations(stsParts),
    ...webhookOperations(parts, webhooks),
  };
}

/** The view of stores that never lag. */
export const CURRENT_VIEW = {
  barrier: () => ({ pass: async () => undefined, isSoleWriter: () => true, probableEnd: () => undefined }),
  accessState: () => '',
};

/** Stand-ins for the required parts that restrict nothing. */
const UNRESTRICTED = {
  view: CURRENT_VIEW,
  leases: {
    records: { find: () => undefined },
    delays: { isDelaying: false, wait: () => undefined, noted: () => undefined },
  },
  snapshotBuckets: { viewed: () => undefined, resolve: async () => undefined },
  unlistedProxies: { note: () => undefined },
  rateLimits: { limiting: (table) => table, admitTo: () => undefined, copyPacing: () => ({}) },
  explicitReplicaPermission: false,
  anyRegion: false,
  defaultCorsOrigins: [],
  ignoresCannedAcls: false,
  minioDialect: false,
  blockPublicAccess: false,
  blockCustomerKeys: false,
  maxSnapshotLockDays: LOCK_DAYS_MAX,
  unlimitedListAccounts: new Set(),
  unlimitedListPrincipals: new Set(),
  everyAccountPrincipals: new Set(),
  configuredPrincipals: new Set(),
  unlimitedPages: { add: () => undefined },
  webhooks: { arnsFor: () => [] },
};

/** Stand-ins for the parts that need a running node. They answer only what ordinary requests ask. */
const WITHOUT_NODE = {
  changeFeed: absent('ServiceUnavailable', { positionOf: () => undefined }),
  writeTokens: absent('NotImplemented'),
  sessions: absent('InvalidToken', { metadataEpoch: '' }),
  losses: { ofBucket: async () => 'none', ofVersion: async () => 'none', lastDiscardOf: () => undefined },
  sts: { audit: { issued: () => undefined, refused: () => undefined } },
  usage: absent('ServiceUnavailable', { catchUp: async () => undefined, buckets: () => [] }),
  snapshots: absent('ServiceUnavailable', {
    completenessProblem: () => undefined,
    catalog: absent('ServiceUnavailable'),
    schedules: absent('ServiceUnavailable'),
  }),
  userKeys: absent('AccessDenied', { refuseAsPrincipals: () => undefined, successorOf: () => undefined }),
  keyService: absent('NotImplemented', { describe: () => ({ alias: '' }) }),
};

/** These need parts of a running node. A test that wants one wraps `table` itself. */
const OMITTED_STAGES = new Set([
  'access log',
  'idempotency',
  'change log',
  'log delivery',
  'capacity',
  'key use',
  'no-effect warning',
  'revocation',
]);

export class ServiceBench {
  readonly objects = new MemoryObjectStore();
  readonly buckets = new MemoryBucketStore();
  /** Principals by ARN, with what they may do. */
  readonly policies = new Map<string, readonly ConfiguredGrant[]>();
  readonly parts: ServiceParts;
  readonly table: OperationTable;

  constructor(options: Partial<ServiceParts> = {}) {
    this.parts = {
      ...UNRESTRICTED,
      ...WITHOUT_NODE,
      objects: this.objects,
      multipart: multipartBeside(this.objects),
      buckets: this.buckets,
      identities: {
        identityOf: (_account, arn) => {
          const grants = this.policies.get(arn ?? '');
          if (arn === undefined || grants === undefined) return undefined;
          const caller = { accountId: accountOfArn(arn), arns: [arn], actsAsAccount: false };
          return { caller, policies: [policyOfGrants(grants)] };
        },
      },
      accounts: new ConfiguredCredentials([]),
      nowMs: () => Date.now(),
      time: timeOf({ nowMs: () => this.parts.nowMs() }),
      region: REGION,
      ...options,
    };
    const omitted = new Set(OMITTED_STAGES);
    if (this.parts.view === CURRENT_VIEW) omitted.add('current view');
    if (this.parts.leases === UNRESTRICTED.leases) omitted.add('delayed reply');
    const features = (table) => withAccountRemoval(this.parts, table);
    const pipeline = requestPipeline(this.parts, { features }).filter(([name]) => !omitted.has(name));
    this.table = createService(this.parts, otherHandlers(this.parts), pipeline);
  }

  async ask<Name extends OperationName>(
    operation: Name,
    parameters: Record<string, unknown>,
    asked: Asked = {},
  ): Promise<TypedReply<Name>> {
    const request = withoutAbsent(parameters);
    const problem = validateRequest(operation, request);
    if (problem !== undefined) throw new S3Error('ValidationError', problem);
    const account = 'account' in asked ? asked.account : ACCOUNT;
    const context: CallContext = {
      requestId: 'request-1',
      ...(account === undefined ? {} : { accountId: account }),
      ...(asked.principalArn === undefined ? {} : { principalArn: asked.principalArn }),
      ...(asked.sessionToken === undefined ? {} : { sessionToken: asked.sessionToken }),
      ...(asked.origin === undefined ? {} : { origin: asked.origin }),
    };
    const body = typeof asked.body === 'string' ? bodyOf(Buffer.from(asked.body)) : asked.body;
    const reply = await this.table[operation]({
      operation,
      context,
      parameters: request,
      signal: new AbortController().signal,
      ...(body === undefined ? {} : { body }),
    }).catch(async (error: unknown) => {
      if (error instanceof S3Error && !(await isDeclared(operation, error.code)))
        throw new Error(`${operation} does not declare ${error.code}`, { cause: error });
      throw error;
    });
    const wrong = validateReply(operation, reply.result);
    if (wrong !== undefined) throw new Error(`reply of ${operation}: ${wrong}`);
    return reply as TypedReply<Name>;
  }

  /** The error an operation ends with; fails when it succeeds. */
  async refusal(
    operation: OperationName,
    parameters: Record<string, unknown>,
    asked: Asked = {},
  ): Promise<S3Error> {
    try {
      await this.ask(operation, parameters, asked);
    } catch (error) {
      if (error instanceof S3Error) return error;
      throw error;
    }
    throw new Error(`${operation} succeeded`);
  }

  async refusalCode(
    operation: OperationName,
    parameters: Record<string, unknown>,
    asked: Asked = {},
  ): Promise<string> {
    return (await this.refusal(operation, parameters, asked)).code;
  }
}

/** A bench with the bucket `photos` of ACCOUNT. */
export async function benchWithBucket(options: Partial<ServiceParts> = {}): Promise<ServiceBench> {
  const bench = new ServiceBench(options);
  await bench.ask('CreateBucket', { Bucket: 'photos' });
  return bench;
}

/** The same over the real objects room. */
export async function benchOn(
  stores: ObjectBench,
  options: Partial<ServiceParts> = {},
): Promise<ServiceBench> {
  const { objects, multipart, metadata } = stores;
  const bench = await benchWithBucket({ objects, multipart, ...options });
  const record = await bench.buckets.head('photos');
  if (record === undefined) throw new Error('the bucket of the bench is missing');
  metadata.heldBuckets.set(record.name, { record, revision: 1 });
  return bench;
}

/** `ok`, or the code of the refusal. */
export const outcomeOf = (reply) =>
  reply.then(
    () => 'ok',
    (error) => error.code ?? Promise.reject(error),
  );
