// The client of a gateway that runs beside a storage node. It calls that node, except while the node has left
// the queue groups. It then calls whichever node NATS picks, as a gateway without storage does.

import { operations, type OperationName } from '../contracts/operations.ts';
import { s3ErrorOf } from '../contracts/s3-error-of.ts';
import { isAdminOperation } from '../net/bus/rpc/operation-parts.ts';
import type { S3Client } from './gateway/s3-client.ts';

export interface NodeClients {
  readonly own: S3Client;
  readonly any: S3Client;
  /** Whether the own node leaves the requests of users to the others. */
  readonly isWithdrawn: () => boolean;
}

export function ownNodeFirst({ own, any, isWithdrawn }: NodeClients): S3Client {
  const call: S3Client['call'] = (operation, parameters, options) => {
    const description = operations[operation as OperationName];
    if (description.queueGroup === undefined || isAdminOperation({ description }))
      return own.call(operation, parameters, options);
    if (isWithdrawn()) return any.call(operation, parameters, options);
    const reply = own.call(operation, parameters, options);
    // A write has lost its body by then, and may have been applied. Only its sender can repeat it.
    if (!description.readOnly) return reply;
    return reply.catch((error: unknown) => {
      if (s3ErrorOf(error).status < 500 || !isWithdrawn()) throw error;
      return any.call(operation, parameters, options);
    });
  };
  return { call };
}
