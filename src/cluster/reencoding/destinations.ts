// Decides where the bytes of a blob belong, given the storage class of a record that names it.
//
// Invariants:
//   1. Nothing moves into a pending definition, or out of one while it applies to the blob.
//   2. A blob that no definition concerns moves only after `rs set`.
//   3. A blob that has arrived at its destination has no further one, so nothing moves back and forth.

import type { BlobRecord } from '../../contracts/records.ts';
import {
  classLayoutOf,
  STORAGE_CLASS_DEFAULT,
  type ClassSettings,
  type StorageClassName,
} from '../../contracts/storage-classes.ts';
import { codeOf, isOnTarget, type Code } from './codes.ts';

export interface MoveRules extends ClassSettings {
  /** `rs set` has asked that stored objects get the erasure code of the cluster. */
  readonly isCodeSet: boolean;
}

export interface Destination extends Code {
  /** The class whose definition applies. */
  readonly name: StorageClassName;
}

type Layout = Pick<BlobRecord, 'k' | 'm' | 'fullCopy' | 'diskKind'>;

/** Undefined if the blob stays as it is, whatever its layout. */
export function destinationOf(
  rules: MoveRules,
  storageClass: string | undefined,
  blob: Layout,
): Destination | undefined {
  const { name, k, m, diskKind, pending } = classLayoutOf(rules, storageClass);
  // Only a class gives a blob a kind of disk, so such a blob returns to STANDARD without `rs set`.
  if (pending !== true && (diskKind ?? blob.diskKind) !== undefined)
    return { name, k, m, ...(diskKind && { diskKind }) };
  if (!rules.isCodeSet || (blob.diskKind !== undefined && name !== STORAGE_CLASS_DEFAULT)) return undefined;
  // `rs set` goes on while a definition is pending, but it changes no kind of disk.
  const kept = blob.diskKind && { diskKind: blob.diskKind };
  return { name: STORAGE_CLASS_DEFAULT, ...codeOf(rules.erasure), ...kept };
}

/** The destination of the blob, unless it is there already. */
export function moveOf(
  rules: MoveRules,
  storageClass: string | undefined,
  blob: Layout,
): Destination | undefined {
  const destination = destinationOf(rules, storageClass, blob);
  return destination === undefined || isOnTarget(blob, destination) ? undefined : destination;
}
