// The operations of a node whose metadata is fenced. The node reports its status, so that an operator can see
// what happened even after a restart. It refuses every other request that is addressed to it with the reason.

import { PredastoreError } from '../../base/core/errors.ts';
import { operationNames } from '../../contracts/operations.ts';
import type { MetadataPlane } from '../../metadata/metadata-store.ts';
import type { OperationHandler } from '../../net/bus/rpc/operation.ts';
import { isRevocable } from './access/current-view.ts';
import type { OperatorParts } from './access/operators.ts';
import { requireValidSessions } from './access/session-guard.ts';
import type { OperationTable, ServiceParts } from './handler.ts';

type FencedParts = OperatorParts &
  Pick<ServiceParts, 'configuredPrincipals'> & { readonly metadata: Pick<MetadataPlane, 'status'> };

export function fencedOperations(
  parts: FencedParts,
  reports: Readonly<Record<'adminStatus' | 'adminHealth', () => Promise<object>>>,
): OperationTable {
  const refuse: OperationHandler = async () => {
    const { fenceReason } = await parts.metadata.status();
    throw new PredastoreError('metadata-fenced', `metadata is fenced: ${fenceReason}`);
  };
  // This node cannot confirm that a stored key or a session is still valid.
  const reporting =
    (report: () => Promise<object>): OperationHandler =>
    async (call) =>
      isRevocable(parts, call.context) ? refuse(call) : { result: { ...(await report()) } };
  const refusals = Object.fromEntries(operationNames.map((name) => [name, refuse])) as OperationTable;
  return requireValidSessions(parts, {
    ...refusals,
    AdminStatus: reporting(() => reports.adminStatus()),
    AdminHealth: reporting(() => reports.adminHealth()),
  });
}
