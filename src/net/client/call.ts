// The options and the reply of a call, and the dependencies that the client's modules share.

import type { LazyBulkLink } from '../bus/body/bulk-link.ts';
import type { Bus } from '../bus/connection.ts';
import type { CallContext } from '../bus/rpc/operation.ts';
import type { ReplyInbox } from '../bus/rpc/reply-inbox.ts';
import type { IncomingBody, OutgoingBody } from '../../base/core/body.ts';
import type { NodeId } from '../../base/core/ids.ts';

export interface CallOptions {
  readonly context: CallContext;
  readonly body?: IncomingBody;
  /** Aborts the call: the body is released, and a late reply is dropped. */
  readonly signal?: AbortSignal;
  /** Asks this node instead of the one that the client was made for. */
  readonly node?: NodeId;
  /**
   * When to cancel a PutObject and ask whether it was stored: if its node does not answer, or also if the
   * node answers that it does not know. No other request may have the same `requestId`.
   */
  readonly cancelIf?: 'unanswered' | 'unknown';
  /** The caller can send the body again, or resume that of the reply, so a silent node is given up sooner. */
  readonly canRepeat?: boolean;
}

export interface CallReply<Result = Readonly<Record<string, unknown>>> {
  readonly result: Result;
  readonly body?: OutgoingBody;
  /** Headers of the reply by lower-case name, without those of the protocol. */
  readonly headers: Readonly<Record<string, string>>;
}

/** The dependencies that sending and receiving a body need. */
export interface ClientParts {
  readonly bus: Bus;
  readonly inbox: ReplyInbox;
  readonly bulk: LazyBulkLink;
}
