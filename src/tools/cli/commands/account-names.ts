// Translates between the names and the ids of accounts for the command line. Nodes receive only ids.

import type { ReplyOf } from '../../../contracts/operations.ts';
import { withoutUndefined } from '../../../contracts/config/schema.ts';
import { isPredastoreError } from '../../../base/core/errors.ts';
import type { Environment } from '../../../net/client/environment.ts';
import { shareServer } from '../cluster-selectors.ts';
import { misuse, notFound, suggest } from '../command.ts';
import { clusterAccess, hasClusterLogin, type AccessInput } from './cluster-access.ts';
import { allPages, NodeCalls } from './node-calls.ts';

type Account = ReplyOf<'AdminAccounts'>['accounts'][number];

/** Formats an account id for a person: `123456789012 (acme)`, or the id alone. */
export type AccountLabel = (account: string) => string;

export async function listAccounts(
  calls: NodeCalls,
  filter: { readonly account?: string; readonly named_only?: boolean },
): Promise<readonly Account[]> {
  const pages = await allPages((cursor) => calls.askAny('AdminAccounts', { ...filter, ...cursor }));
  return pages.flatMap((page) => page.accounts);
}

/** Nodes of an earlier release do not answer, and have no names. A listing then shows ids. */
export async function accountLabels(calls: NodeCalls): Promise<AccountLabel> {
  const named = await listAccounts(calls, { named_only: true }).catch((error: unknown) => {
    if (isPredastoreError(error) && error.code === 'peer-unreachable') return [];
    throw error;
  });
  const labels = new Map(named.map(({ account, name }) => [account, `${account} (${name})`]));
  return (account) => labels.get(account) ?? account;
}

/** Returns a function from a name to its id, which throws for an unknown name. */
export async function accountIds(calls: NodeCalls): Promise<(name: string) => string> {
  const named = await listAccounts(calls, { named_only: true });
  const ids = new Map(named.map(({ account, name }) => [name, account]));
  return (name) => {
    const id = ids.get(name);
    if (id !== undefined) return id;
    throw notFound(
      `there is no account "${name}".${suggest(name, [...ids.keys()])} See predastore account list, or create it: predastore account add ${name}`,
    );
  };
}

/** Like `accountIds`, over a connection of its own, before a command runs. */
export async function accountIdsAt(input: AccessInput): Promise<(name: string) => string> {
  if (!hasClusterLogin(input))
    throw misuse(
      'only an operator can look up the name of an account. Give its 12 digits, or run this on a node.',
    );
  const calls = await NodeCalls.connect(clusterAccess(input));
  try {
    return await accountIds(calls);
  } finally {
    await calls.close();
  }
}

/**
 * An object command connects as a client, which cannot read the names. They come from the cluster that
 * operator commands find, so that must be the same cluster.
 */
export function operatorOfStore(
  { 'config-dir': configDir, nats, ...others }: AccessInput['flags'],
  environment: Environment,
): AccessInput {
  const { 'encryption-key-file': encryptionKey, 'cluster-key-file': clusterKey } = others;
  const keys = withoutUndefined({ 'encryption-key-file': encryptionKey, 'cluster-key-file': clusterKey });
  const input = { flags: { ...keys, ...withoutUndefined({ 'config-dir': configDir }) }, cluster: undefined };
  const given = nats ?? (configDir === undefined ? environment['NATS_URL'] : undefined) ?? '';
  if (given === '' || !hasClusterLogin(input)) return input;
  if (shareServer(given.split(','), clusterAccess(input).natsUrls)) return input;
  throw misuse(
    "the NATS servers of this command are not those of this machine's cluster, so the name of the account cannot be looked up. Give its 12 digits.",
  );
}
