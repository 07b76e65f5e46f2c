// The decoded form of an `s3.*` call and its reply (docs/reference/nats-api.md), shared by clients and
// handlers.

import type { BodyAdmission } from '../../../base/core/body-admission.ts';
import type { IncomingBody, OutgoingBody } from '../../../base/core/body.ts';
import type { RequestOrigin } from '../../../base/core/request-origin.ts';

/**
 * The caller's identity (X-Account-ID and X-Principal-ARN), and the ids that link a request to its traces and
 * retries.
 */
export interface CallContext {
  readonly requestId: string;
  readonly accountId?: string;
  readonly principalArn?: string;
  /** The node has verified the credentials of a NATS caller. No header can set this. */
  readonly isVerified?: true;
  /**
   * The token of the caller's session, from which the node derives its permissions. It is set only after a
   * signature or an origin was verified, and is never logged.
   */
  readonly sessionToken?: string;
  readonly idempotencyKey?: string;
  /** The token with which the caller can cancel this PutObject (s3/service/objects/write-tokens.ts). */
  readonly writeToken?: string;
  /** The request stores nothing, but cancels the PutObject that had this token. */
  readonly cancels?: string;
  readonly traceparent?: string;
  readonly tracestate?: string;
  readonly origin?: RequestOrigin;
  /**
   * Set for a NATS client that is not trusted. `address` is the one that its NATS server has verified.
   * Without it the address is unknown, so a Deny on an address applies, unless it covers none of the
   * `possibleAddresses`: those of all connections that can have sent the request.
   */
  readonly natsClient?: {
    readonly address?: string | undefined;
    readonly possibleAddresses?: readonly string[];
  };
}

/** The address of the caller, if it is known. */
export function callerAddressOf({ origin, natsClient }: CallContext): string | undefined {
  return origin?.sourceIp ?? natsClient?.address;
}

/** What a handler is given: parameters already validated against the operation's schema, nulls removed. */
export interface OperationCall {
  readonly operation: string;
  readonly context: CallContext;
  readonly parameters: Readonly<Record<string, unknown>>;
  /** For each key that MinIO's dialect has put into `parameters`: the spelling that was sent. */
  readonly sentKeys?: ReadonlyMap<string, string>;
  /** Present for operations that take a body. */
  readonly body?: IncomingBody;
  /** Reserves memory for the bodies that the handler moves. Absent for the requests of operators. */
  readonly admission?: BodyAdmission | undefined;
  /**
   * The caller is a gateway worker, which takes a `DeferredRead` or a `DeferredListing` as a body and does
   * the rest. A wrapper that needs the bytes of the reply, or the entries of a listing, must turn this off.
   */
  readonly defersBody?: boolean | undefined;
  /** Fires when the caller is known to be gone. */
  readonly signal: AbortSignal;
}

/**
 * What a handler returns; failures are thrown S3Errors (anything else becomes InternalError or
 * ServiceUnavailable).
 */
export interface OperationReply {
  readonly result: Readonly<Record<string, unknown>>;
  readonly body?: OutgoingBody;
  /** Extra reply headers, e.g. `X-Spx-Degraded-Write`. */
  readonly headers?: Readonly<Record<string, string>>;
}

export type OperationHandler = (call: OperationCall) => Promise<OperationReply>;

/** The status that a successful reply would have over HTTP. */
export function statusOf(operation: { readonly status: number }, { result }: OperationReply): number {
  return result['ContentRange'] === undefined ? operation.status : 206;
}
