// Combines the inline policies of a role or a user into the one document that its record stores.
//
// Below cluster version 5, the stored document of an imported user also denied what it did not allow. Such a
// document is recognized by its `Id`, and the inline policies are evaluated instead.

import type { IamIdentity } from '../../contracts/iam.ts';
import { openDocument, VERSION_WITH_VARIABLES, type Json } from './document.ts';
import { evaluatedForm, NO_STATEMENT } from './enforceable.ts';

type Policies = IamIdentity['policies'];

export const OF_TENANT = { neverOperator: true };
const EARLIER_ID = 'for-cluster-version-4';

export function statementsOf(policies: Policies): readonly Json[] {
  return policies.flatMap(({ document }) => openDocument(document).statements);
}

export function sumOf(policies: Policies): string {
  return JSON.stringify({ Version: VERSION_WITH_VARIABLES, Statement: evaluatedStatements(policies) });
}

/** The document that is evaluated for an imported user with this stored one. */
export function withoutExplicitDenies(stored: string, policies: Policies): string {
  return stored.startsWith(`{"Id":"${EARLIER_ID}"`) ? sumOf(policies) : stored;
}

function evaluatedStatements(policies: Policies): readonly Json[] {
  const statements = statementsOf(policies).map((one) =>
    evaluatedForm(one, VERSION_WITH_VARIABLES, OF_TENANT),
  );
  return statements.length === 0 ? [NO_STATEMENT] : statements;
}
