// The part of the NATS client that the gateway uses, and the message types of each operation. The gateway has
// no other access to the store.

import type { IncomingBody, OutgoingBody } from '../core/body.ts';
import type { NodeId } from '../core/ids.ts';
import type { RequestOrigin } from '../core/request-origin.ts';

/** The caller and the trace context of a request. */
export interface RequestContext {
  readonly requestId: string;
  readonly accountId?: string;
  readonly principalArn?: string;
  readonly traceparent?: string;
  readonly tracestate?: string;
  /** How the request came in, for the conditions of policies. */
  readonly origin?: RequestOrigin;
}

export interface StoreReply<Result> {
  readonly result: Result;
  readonly body?: OutgoingBody;
  /** Extra headers such as `X-Predastore-Pool-Pressure`. */
  readonly headers: Readonly<Record<string, string>>;
}

export interface StoreCallOptions {
  readonly context: RequestContext;
  readonly body?: IncomingBody;
  readonly signal?: AbortSignal;
  /** Absent: the node of this process, or any. */
  readonly node?: NodeId;
}

/**
 * The client as the gateway sees it. Failures are thrown S3Errors; replies have been checked against their
 * schema.
 */
export interface S3Client {
  call(
    operation: string,
    parameters: object,
    options: StoreCallOptions,
  ): Promise<StoreReply<Readonly<Record<string, unknown>>>>;
}
