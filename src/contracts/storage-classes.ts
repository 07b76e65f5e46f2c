// Declares the storage classes, and how the cluster record defines where their data is stored.
//
// Invariants:
//   1. A class without a definition is stored like STANDARD.
//   2. STANDARD has the erasure code of the cluster. Without a definition it uses disks of every kind.

import { DISK_KINDS, type DiskKind } from '../base/core/disk-kind.ts';
import { SHARDS_MAX } from '../base/core/limits.ts';
import { defaultWriteFloor } from './config/settings/topology.ts';
import { count, fields, flag, list, oneOf, that, type TypeOf } from './stored-fields.ts';

export const STORAGE_CLASS_DEFAULT = 'STANDARD';

/**
 * The AWS classes whose objects are readable immediately, in the order of AWS's lifecycle transitions.
 * Archive classes are rejected, because their clients would wait for a restore.
 */
export const STORAGE_CLASSES = [
  STORAGE_CLASS_DEFAULT,
  'REDUCED_REDUNDANCY',
  'STANDARD_IA',
  'INTELLIGENT_TIERING',
  'ONEZONE_IA',
  'GLACIER_IR',
] as const;

export type StorageClassName = (typeof STORAGE_CLASSES)[number];

const className = oneOf(...STORAGE_CLASSES);
const codeFields = that(fields({ k: count, m: count }, {}), ({ k, m }) => k >= 1 && k + m <= SHARDS_MAX);

const definitionFields = that(
  fields(
    { name: className, diskKind: oneOf(...DISK_KINDS) },
    {
      /** Absent only for STANDARD. Full copies have a K of 1. */
      code: codeFields,
      /** The class that takes new data while this one is full. Absent: such writes are refused. */
      overflow: className,
      /** New data follows the definition, but stored data does not move until the operator applies it. */
      pending: flag,
    },
  ),
  ({ name, code }) => (name === STORAGE_CLASS_DEFAULT) === (code === undefined),
);

export const classDefinitions = that(
  list(definitionFields),
  (all) => new Set(all.map(({ name }) => name)).size === all.length,
);

export type ClassDefinition = TypeOf<typeof definitionFields>;

/** How the data of a class is stored. */
export interface ClassLayout {
  /** The class whose definition applies. */
  readonly name: StorageClassName;
  readonly k: number;
  readonly m: number;
  /** The shards that must be durable before a write is acknowledged. */
  readonly floor: number;
  /** Absent: disks of every kind. */
  readonly diskKind?: DiskKind;
  readonly overflow?: StorageClassName;
  readonly pending?: boolean;
}

/** These are fields of the configuration in force. */
export interface ClassSettings {
  readonly erasure: {
    readonly dataShards: number;
    readonly parityShards: number;
    readonly writeFloor: number;
    readonly degradedWrites: boolean;
  };
  readonly storageClasses?: readonly ClassDefinition[] | undefined;
}

/** `storageClass` is that of an object record, in which STANDARD is absent. */
export function classLayoutOf(
  { erasure, storageClasses = [] }: ClassSettings,
  storageClass: string | undefined,
): ClassLayout {
  const named = (wanted: string | undefined): ClassDefinition | undefined =>
    storageClasses.find(({ name }) => name === wanted);
  const { code, ...definition }: Partial<ClassDefinition> =
    named(storageClass) ?? named(STORAGE_CLASS_DEFAULT) ?? {};
  const { k, m } = code ?? { k: erasure.dataShards, m: erasure.parityShards };
  const floor = code === undefined ? erasure.writeFloor : defaultWriteFloor(k, m, erasure.degradedWrites);
  return { name: STORAGE_CLASS_DEFAULT, k, m, floor, ...definition };
}

/** The layout of STANDARD, and then that of every other class with a definition. */
export function classLayoutsOf(config: ClassSettings): readonly ClassLayout[] {
  const all = STORAGE_CLASSES.map((name) => classLayoutOf(config, name));
  return all.filter(({ name }, at) => name === STORAGE_CLASSES[at]);
}

/** The metadata has to survive as many failures as the class with the most parity. */
export function highestParity(config: ClassSettings): number {
  return Math.max(...classLayoutsOf(config).map(({ m }) => m));
}
