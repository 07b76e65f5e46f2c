// Decides which layout a new or a stored blob should have, given the storage class of a record that names it.
// A cluster without definitions has one class, STANDARD. The functions are pure.
//
// Invariants:
//   1. A class without a definition is stored like STANDARD.
//   2. STANDARD has the erasure code of the cluster. Without a definition it uses disks of every kind.
//   3. Nothing moves into a pending definition, or out of one while it applies to the blob.
//   4. A stored blob that no definition concerns moves only after `rs set`, unless it is narrowed.
//   5. A blob that has its wanted layout has no further one, so nothing moves back and forth.

import { defaultWriteFloor } from '../../contracts/config/settings/topology.ts';
import {
  STORAGE_CLASS_DEFAULT,
  STORAGE_CLASSES,
  type ClassSettings,
  type StorageClassName,
} from '../../contracts/storage-classes.ts';
import { isNarrowed, isOnTarget, usesAllDisks, type BlobLayout } from './blob-layout.ts';

/** The configuration in force is such a value. */
export interface PlacementRules extends ClassSettings {
  /** `rs set` has asked that stored objects get the erasure code of the cluster. */
  readonly isCodeSet?: boolean;
}

/** A layout, with what its storage class says about writing it. */
export interface WantedLayout extends BlobLayout {
  /** The class whose definition applies. */
  readonly name: StorageClassName;
  /** The shards that must be durable before a write is acknowledged: K … K+M. */
  readonly floor: number;
  readonly overflow?: StorageClassName;
  readonly pending?: boolean;
}

interface Form {
  /** The result has the form of full copies. Otherwise it has the K of the class. */
  readonly fullCopy?: boolean;
}

/** With `stored`, the result is undefined if that blob stays as it is, whatever its layout. */
export function wantedLayout(
  rules: PlacementRules,
  storageClass: string | undefined,
  blob: Form & { readonly stored: BlobLayout },
): WantedLayout | undefined;
/** `storageClass` is that of an object record, in which STANDARD is absent. */
export function wantedLayout(rules: PlacementRules, storageClass?: string, blob?: Form): WantedLayout;
export function wantedLayout(
  rules: PlacementRules,
  storageClass?: string,
  { stored, fullCopy }: Form & { readonly stored?: BlobLayout } = {},
): WantedLayout | undefined {
  const defined = definedLayout(rules, storageClass);
  const layout = stored === undefined ? defined : forStoredBlob(rules, defined, stored);
  if (layout === undefined || fullCopy !== true) return layout;
  // This floor leaves as many shards to spare as that of the code, so a write survives as many losses.
  return { fullCopy, ...layout, k: 1, floor: 1 + layout.floor - layout.k };
}

/** The wanted layout of a stored blob, unless the blob has it already. */
export function moveOf(
  rules: PlacementRules,
  storageClass: string | undefined,
  stored: BlobLayout,
): WantedLayout | undefined {
  const wanted = wantedLayout(rules, storageClass, { stored });
  return wanted === undefined || isOnTarget(stored, wanted) ? undefined : wanted;
}

/** The layout of STANDARD, and then that of every other class with a definition. */
export function classLayoutsOf(rules: PlacementRules): readonly WantedLayout[] {
  const all = STORAGE_CLASSES.map((name) => wantedLayout(rules, name));
  return all.filter(({ name }, at) => name === STORAGE_CLASSES[at]);
}

/** A cluster that never defined a class keeps the replies and refusals of the releases without classes. */
export function knowsClasses({ storageClasses }: ClassSettings): boolean {
  return storageClasses !== undefined;
}

/** The metadata has to survive as many failures as the class with the most parity. */
export function highestParity(rules: PlacementRules): number {
  return Math.max(...classLayoutsOf(rules).map(({ m }) => m));
}

function plainStandard({ dataShards, parityShards, writeFloor }: PlacementRules['erasure']): WantedLayout {
  return { name: STORAGE_CLASS_DEFAULT, k: dataShards, m: parityShards, floor: writeFloor };
}

function definedLayout({ erasure, storageClasses }: PlacementRules, storageClass?: string): WantedLayout {
  const found =
    storageClasses?.find(({ name }) => name === storageClass) ??
    storageClasses?.find(({ name }) => name === STORAGE_CLASS_DEFAULT);
  if (found === undefined) return plainStandard(erasure);
  const { code, ...definition } = found;
  const { k, m } = code ?? plainStandard(erasure);
  const floor = code === undefined ? erasure.writeFloor : defaultWriteFloor(k, m, erasure.degradedWrites);
  return { k, m, floor, ...definition };
}

function forStoredBlob(
  { erasure, isCodeSet }: PlacementRules,
  defined: WantedLayout,
  stored: BlobLayout,
): WantedLayout | undefined {
  const { diskKind } = stored;
  // Only a class gives a blob a kind of disk, so such a blob returns to STANDARD without `rs set`.
  if (defined.pending !== true && (diskKind !== undefined || !usesAllDisks(defined))) return defined;
  if (isCodeSet !== true)
    return defined.pending !== true && isNarrowed(stored, defined) ? defined : undefined;
  if (diskKind === undefined) return plainStandard(erasure);
  // `rs set` goes on while a definition is pending, but it changes no kind of disk.
  return defined.name === STORAGE_CLASS_DEFAULT ? { diskKind, ...plainStandard(erasure) } : undefined;
}
