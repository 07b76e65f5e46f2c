// Declares the storage classes, and how the cluster record defines where their data is stored.

import { DISK_KINDS } from '../base/core/disk-kind.ts';
import { SHARDS_MAX } from '../base/core/limits.ts';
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
