// The interface of a handler that a listener serves instead of the S3 API. The gateway still counts, logs and
// admits its requests and sends its replies. It verifies no signatures on such a listener, and serves neither
// health checks, the console nor the admin API.

import type { S3Error } from '../contracts/s3-errors.ts';
import type { GatewayReply, Operation } from './operation.ts';
import type { RequestTarget } from './request-target.ts';

/** The first two may throw an S3Error. */
export interface Site {
  targetOf(url: string, host: string | undefined): RequestTarget;
  operationOf(method: string): Operation;
  errorReply(error: S3Error, requestId: string): GatewayReply;
}
