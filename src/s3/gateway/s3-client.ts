// The part of the NATS client that the gateway uses. The gateway has no other access to the store.

import type { CallOptions, CallReply } from '../../net/client/call.ts';

/** The caller and the trace context of a request. */
export type RequestContext = CallOptions['context'];

/** The client as the gateway sees it. Failures are thrown S3Errors. */
export interface S3Client {
  call(operation: string, parameters: object, options: CallOptions): Promise<CallReply>;
}
