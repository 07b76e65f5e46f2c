// Replaces account names in the options of any command by ids, so that handlers see only ids.
//
// `--help` loads this module, so it imports other layers only if an option holds an account.

import type { Context } from './input.ts';
import type { Command, Flags } from './command.ts';
import { STORE } from './shared-options.ts';

const ACCOUNT_OPTIONS = ['account', 'trust-account'];

export async function withAccountIds(
  command: Command,
  input: { readonly flags: Flags; readonly cluster: string | undefined },
  { environment }: Context,
): Promise<Flags> {
  const isStore = command.shared === STORE;
  const flags: Flags = { ...(isStore && { account: environment['PREDASTORE_ACCOUNT'] }), ...input.flags };
  if (ACCOUNT_OPTIONS.every((option) => flags[option] === undefined)) return input.flags;
  const { isAccountName } = await import('../../contracts/accounts.ts');
  const isName = (value: unknown): value is string => typeof value === 'string' && isAccountName(value);
  const options = ACCOUNT_OPTIONS.filter((option) => [flags[option]].flat().some(isName));
  if (options.length === 0) return input.flags;
  const { accountIdsAt, operatorOfStore } = await import('./commands/account-names.ts');
  const idOf = await accountIdsAt(isStore ? operatorOfStore(flags, environment) : input);
  const resolve = (value: string | boolean): string | boolean => (isName(value) ? idOf(value) : value);
  const resolved = options.map((option) => {
    const value = flags[option] ?? '';
    return [option, Array.isArray(value) ? value.map(resolve) : resolve(value)] as const;
  });
  return { ...input.flags, ...Object.fromEntries(resolved) };
}
