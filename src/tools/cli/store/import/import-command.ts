// Selects what `predastore import` copies: identities with --iam, and otherwise buckets.

import type { IMPORT } from '../../declarations/import.ts';
import type { Input } from '../../input.ts';
import { misuse } from '../../command.ts';

const OF_IDENTITIES = ['root-user', 'dry-run'] as const;

export async function importCommand(input: Input<typeof IMPORT>): Promise<number> {
  const { iam: file } = input.flags;
  if (file !== undefined)
    return (await import('./identities/import-identities.ts')).importIdentities(file, input);
  const misplaced = OF_IDENTITIES.find((option) => input.flags[option] !== undefined);
  if (misplaced !== undefined) throw misuse(`--${misplaced} applies only to --iam`);
  return (await import('./run-import.ts')).runImport(input);
}
