// The options and the reply of a call, and the dependencies that the client's modules share.

import type { LazyBulkLink } from '../bus/body/bulk-link.ts';
import type { Bus } from '../bus/connection.ts';
import type { CallContext } from '../bus/rpc/operation.ts';
import type { ReplyInbox } from '../bus/rpc/reply-inbox.ts';
import type { DigestClaim, IncomingBody, OutgoingBody } from '../../base/core/body.ts';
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
  /** Asks the node for the CRC32C of the body of its reply. The caller compares it. */
  readonly wantsChecksum?: boolean;
}

export interface ReplyBody extends OutgoingBody {
  /** The node holds a stream until the body is read or released. */
  readonly isStream?: boolean;
  /** Present if the node sends digests of the body. They are complete after `bytes` has ended. */
  readonly claims?: (() => readonly DigestClaim[]) | undefined;
  /** Makes the stream ask `canResume` before it leaves a silent node. Otherwise it waits for its timeout. */
  readonly leaveOnlyIf?: (canResume: () => Promise<boolean>) => void;
}

export interface CallReply<Result = Readonly<Record<string, unknown>>> {
  readonly result: Result;
  readonly body?: ReplyBody;
  /** Headers of the reply by lower-case name, without those of the protocol. */
  readonly headers: Readonly<Record<string, string>>;
}

/** The dependencies that sending and receiving a body need. */
export interface ClientParts {
  readonly bus: Bus;
  readonly inbox: ReplyInbox;
  readonly bulk: LazyBulkLink;
  /** For each offered body that the caller has not begun to read, the function that declines it. */
  readonly offers: Set<() => void>;
}
