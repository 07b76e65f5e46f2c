// The state of one request and its response that is needed to write the reply.

import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Clock } from '../../base/platform/clock.ts';
import type { Span } from '../../base/platform/tracer.ts';
import type { CrossOriginHeaders } from './cross-origin.ts';
import type { QueryProtocol } from './query/protocol.ts';
import type { Sender } from './sender.ts';
import type { SiteRouter } from './operation.ts';

export interface HttpExchange {
  readonly request: IncomingMessage;
  readonly sender: Sender;
  readonly response: ServerResponse;
  /** The handler that the listener serves instead of the S3 API. */
  readonly site?: SiteRouter | undefined;
  /** Set if the request is for another AWS service than S3. */
  protocol?: QueryProtocol | undefined;
  /** The reply could pass for the console, so a browser must not run it (object-sandbox.ts). */
  readonly isSandboxed: boolean;
  readonly clock: Clock;
  readonly idleTimeoutMs: number;
  readonly requestId: string;
  /** `RequestGate.draining`, as it was when the request began. */
  readonly draining: AbortSignal;
  readonly hostId: string;
  /** Absent: requests are not traced. */
  readonly span: Span | undefined;
  /** Whether the client received `100 Continue`, or did not ask for it. */
  readonly continued: () => boolean;
  /** Called with the bytes of the reply's body as they are handed to the socket. */
  readonly onSent: (bytes: number) => void;
  /** The CORS headers for the reply to a browser. Never rejects. */
  crossOrigin?: Promise<CrossOriginHeaders>;
}
