// Connects the snapshot commands to a cluster: as an operator if a cluster key is at hand, else as a tenant.

import { ACCOUNT_ID_PATTERN } from '../../../base/core/ids.ts';
import type { SnapshotOperation } from '../../../contracts/operations/snapshots.ts';
import type { ReplyOf } from '../../../contracts/operations.ts';
import type { Context } from '../input.ts';
import { misuse } from '../command.ts';
import { actsAsTenant, type AccessInput } from './cluster-access.ts';
import { withCalls } from './node-calls.ts';
import { withTenantCalls, type Ask } from './tenant-calls.ts';

type AskSnapshots = Ask<SnapshotOperation>;

interface SnapshotInput extends AccessInput, Pick<Context, 'environment'> {
  readonly flags: AccessInput['flags'] & { readonly account?: string; readonly own?: boolean };
}

export function withSnapshotCalls(
  input: SnapshotInput,
  use: (ask: AskSnapshots, isOperator: boolean) => Promise<number>,
): Promise<number> {
  const { account, own = false } = input.flags;
  if (own && input.cluster !== undefined) throw misuse('--own uses your access key and takes no CLUSTER');
  if (actsAsTenant(input)) {
    if (account !== undefined) throw misuse('--account is for operators; an access key has its own account');
    return withTenantCalls(input.environment, (ask) => use(ask, false));
  }
  if (account !== undefined && !ACCOUNT_ID_PATTERN.test(account))
    throw misuse('--account takes a name or 12 digits');
  const acting = account === undefined ? {} : { Account: account };
  return withCalls(input, (calls) =>
    use(async (name, request) => {
      const replies = await calls.askAny('AdminSnapshots', { ...acting, [name]: request });
      // The reply has the member that the request had.
      return replies[name] as ReplyOf<typeof name>;
    }, true),
  );
}
