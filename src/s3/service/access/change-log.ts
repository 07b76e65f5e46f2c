// Logs the administrative changes that operators request over NATS. The gateway logs those over HTTP
// (../../gateway/admin-calls.ts). A line has no part of the request, which may contain a secret.

import type { Logger } from '../../../base/platform/log.ts';
import { selectAction } from '../../../contracts/admin-actions.ts';
import { operations } from '../../../contracts/operations.ts';
import { mapHandlers, type OperationTable } from '../handler.ts';

export function withChangeLog(table: OperationTable, logger: Logger): OperationTable {
  return mapHandlers(table, (handler, operation) => {
    const { actions, readOnly } = operations[operation];
    if (actions === undefined || readOnly) return handler;
    return (call) => {
      const { name: action, effect } = selectAction(actions, call.parameters);
      if (effect !== 'read' && call.context.origin === undefined)
        logger.info('an operator requested an administrative change over NATS', { operation, action });
      return handler(call);
    };
  });
}
