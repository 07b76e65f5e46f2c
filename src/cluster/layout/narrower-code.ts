// Names the command that makes a storage class fit into fewer nodes or disks, for the refusals that need one.

import { STORAGE_CLASS_DEFAULT } from '../../contracts/storage-classes.ts';
import { codeName, type BlobLayout } from '../../storage/placement/blob-layout.ts';
import type { WantedLayout } from '../../storage/placement/wanted-layout.ts';

/** A layout without a name is that of STANDARD. */
export type NamedLayout = BlobLayout & Partial<Pick<WantedLayout, 'name' | 'overflow'>>;

/**
 * The advice as a clause, for a pool that holds only `slots` shards of an object; undefined if no command
 * helps. It has `--force` only if the operator has given that already, and it says what the command costs.
 */
export function narrowerCodeAdvice(layout: NamedLayout, slots: number, force: boolean): string | undefined {
  const { name = STORAGE_CLASS_DEFAULT, diskKind, overflow } = layout;
  const quoted = (command: string): string => `"predastore ${command}${force ? ' --force' : ''}"`;
  if (slots === 0)
    return diskKind && `move the class to the other disks with ${quoted(`class remove ${name} --apply`)}`;
  // Parity is given up last. Without it, only one data shard is allowed.
  const m = Math.min(layout.m, slots - 1);
  const code = codeName({ k: m === 0 ? 1 : Math.min(layout.k, slots - m), m });
  const kept = overflow === undefined ? '' : ` --overflow ${overflow}`;
  const command =
    name === STORAGE_CLASS_DEFAULT || diskKind === undefined
      ? `rs set ${code}`
      : `class set ${name} --kind ${diskKind} --code ${code}${kept}`;
  const cost = m < layout.m ? `, which lowers the parity from ${layout.m} to ${m}` : '';
  return `choose a narrower code with ${quoted(command)}${cost}`;
}
