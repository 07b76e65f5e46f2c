// The types and the admission step that the operation server, its exchanges and direct calls share.

import type { MsgHdrs } from '@nats-io/transport-node';
import type { Admission } from '../../admission/admission.ts';
import type { BodyAdmission } from '../../../base/core/body-admission.ts';
import { whenResolved, type MaybePromise } from '../../../base/core/maybe-promise.ts';
import type { LazyBulkLink } from '../body/bulk-link.ts';
import type { Sender } from '../logins/floods.ts';
import type { HeaderMap } from './envelope.ts';
import type { PacedReplies } from './paced-replies.ts';
import type { CallContext, OperationHandler } from './operation.ts';
import type { OperationDescription, OperationName } from '../../../contracts/operations.ts';
import type { S3Error } from '../../../contracts/s3-errors.ts';
import type { Runtime } from '../../../base/platform/runtime.ts';
import type { Limiter } from '../../../base/platform/limiter.ts';

export interface ServedOperation {
  readonly description: OperationDescription;
  readonly handler: OperationHandler;
  /** What is wrong with the parameters, naming the field; undefined when nothing is. */
  readonly validate: (parameters: unknown) => string | undefined;
}

const OPERATORS = 's3.admin.';

export function isAdminOperation({ description }: Pick<ServedOperation, 'description'>): boolean {
  return description.subject.startsWith(OPERATORS);
}

/** The permission to run a handler. */
export interface Permit {
  readonly admission?: BodyAdmission;
  end(): void;
}

/** Waits until the operation may run for this caller, or throws `overloaded`. */
export function permitFor(
  { admission, operators }: Pick<ServerParts, 'admission' | 'operators'>,
  operation: ServedOperation,
  context: CallContext,
  signal?: AbortSignal,
): MaybePromise<Permit> {
  if (isAdminOperation(operation)) return operators.acquire().then((end) => ({ end }));
  const { readOnly, withdrawsAccess } = operation.description;
  const revoking = withdrawsAccess === true ? context : undefined;
  return whenResolved(admission.admit(context.accountId, signal, readOnly, revoking), (request) => ({
    admission: request,
    end: () => request.end(),
  }));
}

/** Counts the requests of NATS clients. Those of operators and gateways do not reach it. */
export interface RequestCounter {
  readonly started: (operation: OperationDescription) => void;
  readonly received: (bytes: number) => void;
  readonly sent: (bytes: number) => void;
  readonly finished: (operation: OperationDescription, status: number, elapsedMs: number) => void;
  /** Also called for a request that did not reach its handler. The context names only a verified caller. */
  readonly refused?: (
    operation: OperationName,
    context: CallContext,
    error: S3Error,
    elapsedMs: number,
  ) => void;
}

/** The dependencies that all exchanges share. */
export interface ServerParts extends Pick<Runtime, 'clock' | 'logger'> {
  readonly admission: Pick<Admission, 'admit'>;
  /** Operators have slots of their own, so they are answered however many users wait. */
  readonly operators: Limiter;
  /** Bounds the checks of callers, which come before admission because admission needs the account. */
  readonly callerChecks: Limiter;
  readonly bulk: LazyBulkLink;
  readonly replies: PacedReplies;
  /** If this is absent, the identity in a request's headers is trusted. */
  readonly callers: CallerCheck | undefined;
  readonly logins: LoginCallers | undefined;
  readonly requests: RequestCounter | undefined;
  /** Whether the gateways of the cluster send their calls on this connection. */
  readonly hasGateways: boolean;
  maxPayloadBytes(): number;
  allowsReplyTo(subject: string): boolean;
  newRequestId(): string;
  /** The suffix with which the subject of an operation reaches this node alone, if there is one. */
  suffixOf(operation: ServedOperation): string | undefined;
  /** If this node is ready and beside that NATS server, the reply also answers the caller's next probe. */
  readonly confirmNear: (operation: ServedOperation, server: string, reply: MsgHdrs) => void;
  /** Publishes on the connection of the request; a reply that cannot be sent is logged, not thrown. */
  publish(subject: string, payload: Uint8Array | string, headers: MsgHdrs): void;
}

/** A request as it arrived, before its caller is authenticated. */
export interface UncheckedCall {
  readonly operation: OperationName;
  /** The operation's own subject, whichever one the request came on. */
  readonly subject: string;
  readonly headers: HeaderMap;
  readonly payload: Uint8Array;
  readonly context: CallContext;
}

/** Returns the caller of a request on the subjects of a login; throws an S3Error if it is invalid. */
export interface LoginCallers {
  callerOf(login: string, call: UncheckedCall, address: string | undefined): Promise<CallContext>;
  /** Adds the addresses that the caller can have, if a policy of this request depends on them. */
  withAddresses(
    login: string,
    caller: CallContext,
    parameters: Readonly<Record<string, unknown>>,
  ): Promise<CallContext>;
  /** Until this node has checked the login, the login stands in for its account. */
  senderOf(login: string): Sender;
}

/** Returns the caller; throws an S3Error for an identity that is not proven. */
export interface CallerCheck {
  check(call: UncheckedCall): CallContext | Promise<CallContext>;
}
