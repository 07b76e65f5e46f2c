// Checks at the node what a gateway cannot know about a session without the metadata: whether the session has
// ended, and whether it may use the admin API. Not every operation evaluates a policy before it answers.

import type { OperationCall, OperationReply } from '../../../net/bus/rpc/operation.ts';
import { operations } from '../../../contracts/operations.ts';
import { S3Error } from '../../../contracts/s3-errors.ts';
import { mapHandlers, type OperationTable } from '../handler.ts';
import { identityOf } from './access.ts';
import { isOperator, requireNamedByRole, type OperatorParts } from './operators.ts';

export function requireValidSessions(parts: OperatorParts, table: OperationTable): OperationTable {
  return mapHandlers(table, (handler, name) => {
    const isAdmin = operations[name].subject.startsWith('s3.admin.');
    const ofSession = async (call: OperationCall): Promise<OperationReply> => {
      const { context } = call;
      const identity = identityOf(parts, context);
      if (identity instanceof Promise) await identity;
      // For NATS callers, NATS permissions decide.
      if (isAdmin && context.origin !== undefined && !(await isOperator(parts, context, name)))
        throw new S3Error('AccessDenied');
      if (operations[name].grantsAccess === true)
        await requireNamedByRole(parts, call, 'predastore:GrantAccess');
      return handler(call);
    };
    return (call) => (call.context.sessionToken === undefined ? handler(call) : ofSession(call));
  });
}
