// What a listener serves in place of the S3 API. The gateway still counts, logs and admits its requests, and sends
// its replies. It never looks at a signature there, and answers no probe, console page or operator.

import type { S3Error } from '../contracts/s3-errors.ts';
import type { GatewayReply, Operation } from './operation.ts';
import type { RequestTarget } from './request-target.ts';

/** The first two may throw an S3Error. */
export interface Site {
  targetOf(url: string, host: string | undefined): RequestTarget;
  operationOf(method: string): Operation;
  errorReply(error: S3Error, requestId: string): GatewayReply;
}
