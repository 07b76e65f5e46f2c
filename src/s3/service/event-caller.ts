// Describes the caller of a request as bucket events name it.
//
// Source: https://docs.aws.amazon.com/AmazonS3/latest/userguide/notification-content-structure.html.

import { whenResolved, type MaybePromise } from '../../base/core/maybe-promise.ts';
import { callerAddressOf, type OperationCall } from '../../net/bus/rpc/operation.ts';
import { serviceCaller, type EventCaller } from '../../contracts/event-caller.ts';
import { identityOf } from './access/access.ts';
import type { ServiceParts } from './handler.ts';

/** The caller has been authorized, so its identity is cached. */
export function eventCallerOf(parts: ServiceParts, { context }: OperationCall): MaybePromise<EventCaller> {
  const { requestId, origin } = context;
  if (origin?.logSource !== undefined) return serviceCaller(requestId);
  return whenResolved(identityOf(parts, context), (identity) => {
    const userId = identity?.userId ?? identity?.caller.accountId;
    return {
      principalId: userId === undefined ? 'Anonymous' : `AWS:${userId}`,
      address: callerAddressOf(context),
      requestId,
    };
  });
}
