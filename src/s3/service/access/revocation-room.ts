// Lets an operation that withdraws access commit while the metadata store refuses other changes.
//
// The exemption covers every commit that the operation makes. In an admin operation with several actions, it
// applies only to the withdrawals. It is unlimited for operators. Tenants have an allowance, because a policy
// or an ACL that replaces another may just as well grant access (metadata/log/metadata-capacity.ts).
//
// A client may change the ACLs of any number of objects, which could fill JetStream and stop reads too. Those
// changes therefore have a separate allowance in every account, including that of the operators.

import { selectAction } from '../../../contracts/admin-actions.ts';
import { operations } from '../../../contracts/operations.ts';
import type { MetadataCapacity, Revoker } from '../../../metadata/log/metadata-capacity.ts';
import type { OperationCall } from '../../../net/bus/rpc/operation.ts';
import { mapHandlers, type OperationTable } from '../handler.ts';
import { identityOf } from './access.ts';
import { isOperator, type OperatorParts } from './operators.ts';

export type RevocationRoom = Pick<MetadataCapacity, 'isLow' | 'revoking'>;

export function withRevocationRoom(
  parts: OperatorParts,
  room: RevocationRoom,
  table: OperationTable,
): OperationTable {
  return mapHandlers(table, (handler, name) => {
    const { withdrawsAccess, actions } = operations[name];
    if (withdrawsAccess !== true) return handler;
    const withdraws = ({ parameters }: OperationCall): boolean =>
      actions === undefined || selectAction(actions, parameters).effect === 'withdrawal';
    return async (call) =>
      room.isLow && withdraws(call)
        ? room.revoking(await revokerOf(parts, call), () => handler(call))
        : handler(call);
  });
}

/** A key with a policy cannot use up the allowance of the keys that could revoke it. */
async function revokerOf(parts: OperatorParts, { context, operation }: OperationCall): Promise<Revoker> {
  const account = context.accountId ?? '';
  if (operation === 'PutObjectAcl') return { allowance: `${account} objects` };
  // Only operators get this far with an admin operation.
  if (operation.startsWith('Admin') || (await isOperator(parts, context, operation))) return 'operator';
  const identity = await identityOf(parts, context);
  const hasAllRights = identity !== undefined && identity.policies === undefined;
  return { allowance: `${account} ${hasAllRights ? 'owner' : 'limited'}` };
}
