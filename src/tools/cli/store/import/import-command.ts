// Selects what `predastore import` copies: identities with --iam, and otherwise buckets.

import type { IMPORT } from '../../declarations/import.ts';
import type { Input } from '../../input.ts';

export async function importCommand(input: Input<typeof IMPORT>): Promise<number> {
  const { iam: file } = input.flags;
  if (file !== undefined)
    return (await import('./identities/import-identities.ts')).importIdentities(file, input);
  return (await import('./run-import.ts')).runImport(input);
}
