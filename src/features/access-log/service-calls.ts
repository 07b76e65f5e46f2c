// Records the calls that no gateway logs in buckets: those of NATS clients, and those of gateways that have
// no view of the metadata and therefore do not know which buckets have logging enabled. It also records what
// operators do with the snapshots of a bucket.

import {
  callerAddressOf,
  statusOf,
  type OperationCall,
  type OperationHandler,
  type OperationReply,
} from '../../net/bus/rpc/operation.ts';
import { isAdminOperation, type RequestCounter } from '../../net/bus/rpc/operation-parts.ts';
import { operationNames, operations, type OperationName } from '../../contracts/operations.ts';
import { s3ErrorOf } from '../../contracts/s3-error-of.ts';
import { parameterOf, type AccessRecord } from '../../s3/gateway/access-record.ts';
import type { S3Client } from '../../s3/gateway/s3-client.ts';
import type { Clock } from '../../base/platform/clock.ts';
import type { OperationTable } from '../../s3/service/handler.ts';
import { snapshotSourceOf } from './snapshot-sources.ts';

type Outcome = Pick<AccessRecord, 'status' | 'error'> & { readonly reply?: OperationReply };

export interface AccessSink {
  readonly add: (record: AccessRecord) => void;
  /** False if no log would take a record of a request for this bucket. */
  readonly isLogged: (bucket: string) => boolean;
  readonly clock: Clock;
}

/** The client of a gateway without a view. It asks the nodes to log its calls. */
export function loggedByNodes(client: S3Client): S3Client {
  return {
    call: (operation, parameters, options) => {
      const { context } = options;
      if (context.origin?.hostLookup === true) return client.call(operation, parameters, options);
      const origin = { logAtNode: true, ...context.origin } as const;
      return client.call(operation, parameters, { ...options, context: { ...context, origin } });
    },
  };
}

/** The same operations. Those of users are recorded when their handler has answered. */
export function withAccessLog(table: OperationTable, sink: AccessSink): OperationTable {
  const entries = operationNames.map((name): [OperationName, OperationHandler] => {
    const handler = table[name];
    if (name === 'AdminSnapshots') return [name, loggedAsMember(handler, sink)];
    if (isAdminOperation({ description: operations[name] })) return [name, handler];
    const logged = loggedHandler(handler, name, sink);
    return [name, (call) => (isLoggedByGateway(name, call) ? handler(call) : logged(call))];
  });
  return Object.fromEntries(entries) as OperationTable;
}

/** Records AdminSnapshots as the operation that its request contains, if that one names a bucket. */
function loggedAsMember(handler: OperationHandler, sink: AccessSink): OperationHandler {
  return (call) => {
    const operation = operationNames.find((name) => name in call.parameters);
    if (operation === undefined) return handler(call);
    // The bus has validated the member against the declaration of its operation.
    const member = {
      ...call,
      operation,
      parameters: call.parameters[operation] as OperationCall['parameters'],
    };
    if (parameterOf(member, 'Bucket') === '' && snapshotSourceOf(member) === undefined) return handler(call);
    return loggedHandler(() => handler(call), operation, sink)(member);
  };
}

/** Records a request that reached no handler. Its parameters are not trusted, so it names no bucket. */
export function refusalLogger({ add, isLogged, clock }: AccessSink): Required<RequestCounter>['refused'] {
  return (operation, context, { status, code }, elapsedMs) => {
    if (!isLogged('')) return;
    const ended = { method: methodOf(operation), endedMs: clock.nowMs(), elapsedMs };
    const record = recordOf({ operation, context, parameters: {} }, { status, error: code }, ended);
    add(Object.assign(record, { call: undefined }));
  };
}

function isLoggedByGateway(name: OperationName, { context: { origin } }: OperationCall): boolean {
  return origin !== undefined && (origin.logAtNode !== true || operations[name].http === undefined);
}

function methodOf(name: OperationName): string {
  const { http, readOnly } = operations[name];
  return http?.split(/[ +]/, 1)[0] ?? (readOnly ? 'GET' : 'POST');
}

function loggedHandler(
  handler: OperationHandler,
  name: OperationName,
  { add, isLogged, clock }: AccessSink,
): OperationHandler {
  const method = methodOf(name);
  return async (call) => {
    const startedMs = clock.monotonicMs();
    const record = (outcome: Outcome): void => {
      // Copies, forks and diffs are also logged in the bucket of their source.
      const hasSource = call.parameters['CopySource'] !== undefined || snapshotSourceOf(call) !== undefined;
      if (!hasSource && !isLogged(parameterOf(call, 'Bucket'))) return;
      const elapsedMs = clock.monotonicMs() - startedMs;
      add(recordOf(call, outcome, { method, endedMs: clock.nowMs(), elapsedMs }));
    };
    let reply: OperationReply;
    try {
      reply = await handler(call);
    } catch (error) {
      const refusal = s3ErrorOf(error);
      record({ status: refusal.status, error: refusal.code });
      throw error;
    }
    record({ status: statusOf(operations[name], reply), error: '', reply });
    return reply;
  };
}

function recordOf(
  call: Omit<OperationCall, 'signal'>,
  { status, error, reply }: Outcome,
  { method, endedMs, elapsedMs }: Pick<AccessRecord, 'method' | 'endedMs' | 'elapsedMs'>,
): AccessRecord {
  const { operation, parameters, context, body } = call;
  const { requestId, accountId = '', principalArn = '', origin } = context;
  return {
    via: origin === undefined ? 'nats' : 'gateway',
    endedMs,
    elapsedMs,
    requestId,
    account: accountId,
    principal: principalArn,
    method,
    operation: origin?.isForm === true ? 'PostObject' : operation,
    bucket: parameterOf(call, 'Bucket'),
    key: parameterOf(call, 'Key'),
    status,
    error,
    receivedBytes: reply === undefined ? 0 : lengthOf(body),
    sentBytes: lengthOf(reply?.body),
    origin,
    call: { operation, parameters, context, bodyBytes: body?.lengthBytes, reply },
    ...clientOf(origin),
    remote: callerAddressOf(context) ?? '',
  };
}

function lengthOf(body: { readonly lengthBytes: number } | undefined): number {
  return body?.lengthBytes ?? 0;
}

function clientOf({ referer = '', userAgent = '', endpoint }: AccessRecord['origin'] = {}): Pick<
  AccessRecord,
  'endpoint' | 'referer' | 'userAgent'
> {
  return { endpoint, referer, userAgent };
}
