// Declares a kind of cluster-wide record: where it is stored, which fields it has, and what happens to it
// after a loss or damage. `metadata.records(kind)` returns its table.

import { assert } from '../../base/core/assert.ts';
import type { Check } from '../../contracts/stored-fields.ts';
import { decodeName, encodeName, isOperatorNote, NOTES } from '../subjects.ts';
import { decode } from './record-codec.ts';

/** The name of the record of a kind that has only one. */
export const SINGLE = '';

interface Declaration<Fields> {
  /** What error messages call a record. */
  readonly what: string;
  /** Follows `_m.` in the subject. If it ends with a dot, a name follows; otherwise there is one record. */
  readonly prefix: string;
  /** The fields besides the version, `"v": 1`. */
  readonly fields: Check<Fields>;
  /**
   * Whether backups and rebuilt views keep the records. Offline tools load no features and decide by subject,
   * so `isOperatorNote` must list a kind that they omit.
   */
  readonly inBackups: boolean;
  /** What the local view answers for a record that it cannot read: the last readable one, or none. */
  readonly onDamage: 'keep-last' | 'drop';
  /** How often `change` tries before it fails with `metadata-unavailable`. */
  readonly triesMax?: number;
}

export interface RecordKind<Kept> extends Pick<Declaration<unknown>, 'onDamage' | 'triesMax'> {
  readonly subject: (name: string) => string;
  /** The name in a subject; undefined if the subject is not of this kind. */
  readonly nameIn: (subject: string) => string | undefined;
  /** Throws `metadata-corrupt`. */
  readonly decode: (bytes: Uint8Array) => Kept;
}

export function recordKind<Fields>(declared: Declaration<Fields>): RecordKind<Fields & { readonly v: 1 }> {
  const { what, prefix, fields, inBackups } = declared;
  const start = NOTES + prefix;
  const hasNames = prefix.endsWith('.');
  assert(isOperatorNote(start) === inBackups, 'isOperatorNote lists exactly the kinds that backups omit');
  return {
    ...declared,
    subject: (name) => (hasNames ? start + encodeName(name) : start),
    nameIn: (subject) => {
      if (!hasNames) return subject === start ? SINGLE : undefined;
      return subject.startsWith(start) ? decodeName(subject.slice(start.length))?.toString() : undefined;
    },
    decode: (bytes) => decode(what, fields, bytes) as Fields & { readonly v: 1 },
  };
}
