// Warns of accounts, buckets and roles that the options of an operator's command name, but that do not exist.
//
// They are no errors: a key may be meant for a future bucket, and the store knows an account of Spinifex only
// once it owns something. The check follows the command, so what the command has created counts as known.

import { isBucketName } from '../../../base/core/bucket-name.ts';
import { isPredastoreError, messageOf } from '../../../base/core/errors.ts';
import { ACCOUNT_ID_PATTERN } from '../../../base/core/ids.ts';
import type { Flags } from '../command.ts';
import { printMessage } from '../terminal.ts';
import { clusterAccess, hasClusterLogin, type AccessInput } from './cluster-access.ts';
import { allPages, NodeCalls } from './node-calls.ts';

interface Given extends AccessInput {
  readonly name: string;
  readonly subcommand: string;
  readonly flags: Flags & AccessInput['flags'];
}

/** Resolves with a sentence if the name is unknown. */
type Lookup = (calls: NodeCalls) => Promise<string | undefined>;

/** The command has done its work, so a node that hangs must not hold it up. */
const SILENCE_TIMEOUT_MS = 3_000;
/** `user add` creates its buckets, and the node itself warns of those of a role. */
const CHECKS_OWN_BUCKETS = ['user', 'role'];

/** Never rejects, because the exit code is that of the command. */
export async function warnOfUnknownNames(input: Given): Promise<void> {
  const lookups = lookupsOf(input);
  const isTenant = input.flags['own'] === true || (input.cluster === undefined && !hasClusterLogin(input));
  if (lookups.length === 0 || isTenant) return;
  const problems = await lookUp(input, lookups).catch((error: unknown) =>
    // Nodes of earlier releases do not answer these requests.
    isPredastoreError(error) && error.code === 'peer-unreachable'
      ? []
      : [`the names in the options were not checked: ${messageOf(error)}`],
  );
  for (const problem of problems) if (problem !== undefined) printMessage(`predastore: warning: ${problem}`);
}

async function lookUp(input: Given, lookups: readonly Lookup[]): Promise<readonly (string | undefined)[]> {
  const calls = await NodeCalls.connect(clusterAccess(input));
  try {
    return await Promise.all(lookups.map((lookup) => lookup(calls)));
  } finally {
    await calls.close();
  }
}

function lookupsOf({ name, subcommand, flags }: Given): readonly Lookup[] {
  // A removal may have taken the last thing by which the cluster knew the account.
  if (subcommand === 'remove') return [];
  const valuesOf = (...options: readonly string[]): string[] =>
    [...new Set(options.flatMap((option) => flags[option] ?? []))].map(String);
  const accounts = valuesOf('account', 'trust-account').filter((one) => ACCOUNT_ID_PATTERN.test(one));
  const buckets = CHECKS_OWN_BUCKETS.includes(name) ? [] : valuesOf('bucket').filter(isBucketName);
  const roles = valuesOf('group-role').map((pair) => pair.slice(pair.lastIndexOf('=') + 1));
  return [
    ...accounts.map(accountLookup),
    ...buckets.map(bucketLookup),
    ...roles.map((role) => roleLookup(role, valuesOf('account'))),
  ];
}

function accountLookup(account: string): Lookup {
  return async (calls) => {
    const { accounts } = await calls.askAny('AdminAccounts', { account }, SILENCE_TIMEOUT_MS);
    if (accounts.length > 0) return undefined;
    return `account ${account} has no name, bucket, key or role in this cluster. Unless it is an account of Spinifex, check the id with predastore account list.`;
  };
}

function bucketLookup(bucket: string): Lookup {
  return async (calls) => {
    const { buckets } = await calls.askAny('AdminUsage', { bucket }, SILENCE_TIMEOUT_MS);
    return buckets.length > 0 ? undefined : `there is no bucket ${bucket}. Correct the name, or create it.`;
  };
}

function roleLookup(role: string, [account = '']: readonly string[]): Lookup {
  return async (calls) => {
    const pages = await allPages((cursor) =>
      calls.askAny('AdminListRoles', { account, ...cursor }, SILENCE_TIMEOUT_MS),
    );
    const exists = pages.some(({ roles }) => roles.some(({ name, arn }) => role === name || role === arn));
    return exists
      ? undefined
      : `there is no role ${role} in account ${account}. Correct the name, or add it.`;
  };
}
