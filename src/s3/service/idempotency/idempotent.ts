// Makes mutating operations idempotent: a retry with the same idempotency key receives the stored reply and
// is not executed again. Requests without a key pass through unchanged.
//
// A key is scoped to the account, principal and operation, and a retry must have the same parameters and
// body. Only successful replies are stored. A failed request has changed nothing or is safe to run again, so
// it releases its key. Sessions share a key only if they have the same name and permissions.
//
// An operation that withdraws access also runs while the store is full. Its reply is then not stored.
//
// The key is a header of the NATS request, or the `ClientToken` of an operation that has one at AWS.
// Tokens have a store of their own, so that any number of them leaves room for the keys.

import { createHash } from 'node:crypto';
import type {
  CallContext,
  OperationCall,
  OperationHandler,
  OperationReply,
} from '../../../net/bus/rpc/operation.ts';
import { operations } from '../../../contracts/operations.ts';
import { invalidRequest, isS3Error, S3Error, validationError } from '../../../contracts/s3-errors.ts';
import { errorCodeOf } from '../../../base/core/errors.ts';
import { IDEMPOTENCY_KEY_CHARS_MAX } from '../../../base/core/limits.ts';
import type { SessionClaims } from '../../../contracts/sessions.ts';
import { mapHandlers, type OperationTable, type ServiceParts } from '../handler.ts';
import type { IncomingBody } from '../../../base/core/body.ts';
import type { IdempotencyStore } from './idempotency-store.ts';
import type { DoneRecord } from './idempotency-record.ts';
import type { Claim } from './claim.ts';
import {
  asAnswerOfPut,
  asReplayedCompletion,
  replacedPutOf,
  type KeyedCall,
  type ReplacedPut,
} from './replaced-put.ts';

export interface IdempotencyStores {
  readonly keys: IdempotencyStore;
  readonly tokens: IdempotencyStore;
}

/** Makes every mutating operation store its replies, unless they contain a secret. */
export function withIdempotency(
  table: OperationTable,
  stores: IdempotencyStores,
  sessions: ServiceParts['sessions'],
): OperationTable {
  return mapHandlers(table, (handler, name) =>
    operations[name].readOnly || operations[name].returnsSecret === true
      ? handler
      : idempotent(handler, stores, sessions, operations[name].withdrawsAccess === true),
  );
}

function idempotent(
  handler: OperationHandler,
  stores: IdempotencyStores,
  sessions: ServiceParts['sessions'],
  withdrawsAccess: boolean,
): OperationHandler {
  return async (call) => {
    const { sessionToken } = call.context;
    const token = tokenOf(call);
    const idempotencyKey = token ?? call.context.idempotencyKey;
    const store = token === undefined ? stores.keys : stores.tokens;
    const put = replacedPutOf(call);
    if (idempotencyKey === undefined) return handler(call);
    requireUsable(call.context, idempotencyKey);
    // This also refuses a session that has ended.
    const identity =
      sessionToken === undefined
        ? undefined
        : await sessions.identityOf(sessionToken, call.context.origin?.heldMs);
    const [scope, print] = [
      scopeOf(put ?? call, idempotencyKey, identity?.session),
      fingerprintOfCall(put ?? call),
    ];
    const standing = await store.enter(scope, print).catch((error: unknown) => {
      if (withdrawsAccess && errorCodeOf(error) === 'overloaded') return store.find(scope, print);
      const isOfToken =
        token !== undefined && isS3Error(error) && error.code === 'IdempotentParameterMismatch';
      throw isOfToken ? new S3Error('IdempotencyParameterMismatch') : error;
    });
    if (standing === undefined) return handler(call);
    if (standing.kind !== 'done') return perform(handler, call, standing.claim, put);
    return replay(standing.record, call, put);
  };
}

/** SDKs add a token by themselves, and the operation refuses an anonymous caller with its own error. */
function tokenOf({ context, parameters }: OperationCall): string | undefined {
  return context.accountId === undefined ? undefined : (parameters['ClientToken'] as string | undefined);
}

function requireUsable({ accountId }: CallContext, key: string): void {
  if (key.length > IDEMPOTENCY_KEY_CHARS_MAX) {
    const message = `Spinifex-Idempotency-Key has more than ${IDEMPOTENCY_KEY_CHARS_MAX} characters`;
    throw validationError(message);
  }
  if (accountId === undefined) throw validationError('Spinifex-Idempotency-Key needs an account');
}

async function perform(
  handler: OperationHandler,
  call: OperationCall,
  claim: Claim,
  put: ReplacedPut | undefined,
): Promise<OperationReply> {
  const hashed = call.body === undefined ? undefined : hashedBody(call.body);
  let reply: OperationReply;
  try {
    reply = await handler(hashed === undefined ? call : withBody(call, hashed.body));
  } catch (error) {
    await claim.release();
    throw error;
  }
  const answer = answerOf(reply);
  await claim.settle(put === undefined ? answer : asAnswerOfPut(answer), put?.sha256 ?? hashed?.sha256());
  return reply;
}

/** Returns the call with another body, preserving its lazily created signal. */
function withBody(call: OperationCall, body: NonNullable<OperationCall['body']>): OperationCall {
  const { operation, context, parameters, admission } = call;
  return {
    operation,
    context,
    parameters,
    body,
    admission,
    get signal() {
      return call.signal;
    },
  };
}

function answerOf({ result, headers }: OperationReply): Pick<OperationReply, 'result' | 'headers'> {
  return headers === undefined ? { result } : { result, headers };
}

async function replay(
  record: DoneRecord,
  call: OperationCall,
  put: ReplacedPut | undefined,
): Promise<OperationReply> {
  if (record.bodySha256 !== undefined) {
    const sha256 = put?.sha256 ?? (call.body && (await sha256Of(call.body)));
    if (sha256 !== undefined && sha256 !== record.bodySha256)
      throw new S3Error('IdempotentParameterMismatch');
  }
  const { answer } = record;
  if (answer !== undefined) return put === undefined ? answer : asReplayedCompletion(answer, call);
  throw invalidRequest('The request already succeeded, but its reply was too large to store.');
}

/** The key of the stored reply. It has a fixed length, is safe in a subject, and is private to the caller. */
function scopeOf({ operation, context }: KeyedCall, key: string, session: SessionClaims | undefined): string {
  const limits = session === undefined ? [] : [session.role ?? session.key];
  const parts = [context.accountId, context.principalArn ?? '', operation, key, ...limits];
  return createHash('sha256').update(JSON.stringify(parts)).digest('hex');
}

/** Parameters in canonical order, and the length of the body. */
function fingerprintOfCall({ parameters, body }: KeyedCall): string {
  const text = JSON.stringify([canonical(parameters), body?.lengthBytes ?? 0]);
  return createHash('sha256').update(text).digest('base64');
}

function canonical(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(canonical);
  if (typeof value !== 'object' || value === null) return value;
  const entries = Object.entries(value).sort(([one], [other]) => (one < other ? -1 : 1));
  return entries.map(([name, member]) => [name, canonical(member)]);
}

// The digest of the body distinguishes a retry from a different request with the same idempotency key.

export interface HashedBody {
  readonly body: IncomingBody;
  /** SHA-256 in base64 of the whole body; undefined before its end. */
  sha256(): string | undefined;
}

function hashedBody(body: IncomingBody): HashedBody {
  const hash = createHash('sha256');
  let digest: string | undefined;
  async function* pass(): AsyncGenerator<Uint8Array> {
    for await (const piece of body.bytes) {
      hash.update(piece);
      yield piece;
    }
    digest = hash.digest('base64');
  }
  const { lengthBytes, announced } = body;
  const hashed = { lengthBytes, announced, bytes: pass(), claims: () => body.claims() };
  return { body: hashed, sha256: () => digest };
}

/** Reads a body to its end. */
async function sha256Of(body: IncomingBody): Promise<string> {
  const hash = createHash('sha256');
  for await (const piece of body.bytes) hash.update(piece);
  return hash.digest('base64');
}
