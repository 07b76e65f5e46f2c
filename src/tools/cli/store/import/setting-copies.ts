// Reads and writes the settings of one bucket here, and notes in the journal which are the import's own.
//
// Invariant: a write that gives or limits access is noted before it is sent. After an interruption, its value
// therefore does not count as a user's, which the import would never withdraw.

import { createHash } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import { messageOf } from '../../../../base/core/errors.ts';
import { isS3Error } from '../../../../contracts/s3-errors.ts';
import type { Store } from '../../../../net/client/index.ts';
import { absent, isTransientFailure } from './failures.ts';
import type { Journal } from './journal.ts';
import { withSortedLists } from './portable-policy.ts';
import type { Parsed, Setting } from './setting-table.ts';

export interface Wanted extends Parsed<unknown> {
  readonly name: string;
  readonly setting: Setting;
  /** The digest of the source's document. */
  readonly document: string;
  /** What the journal has for a copy of it: as this release notes it, and as earlier ones did. */
  readonly sources: readonly [string, string];
}

export type Known = ReturnType<Journal['setting']>;

/** In the journal, the source of a value that is no copy of the source's document. */
export const INTERIM = 'interim';

const EARLIER_VALUES_MAX = 100;

interface Parts {
  readonly journal: Journal;
  readonly overwrites: boolean;
}

export class SettingCopies {
  readonly bucket: string;
  readonly #parts: Parts;
  readonly #store: Store;

  constructor(parts: Parts, store: Store, bucket: string) {
    this.bucket = bucket;
    this.#parts = parts;
    this.#store = store;
  }

  known(name: string): Known {
    return this.#parts.journal.setting(this.bucket, name);
  }

  /** Whether an import may have written a value. */
  wasCopied(name: string): boolean {
    return hasValue(this.known(name)) || hasValue(this.known(attemptOf(name)));
  }

  /** Whether a difference from the journal may be the result of a recovery, and not of a user's decision. */
  predatesRecovery(known: Known): boolean {
    return this.#parts.journal.predatesRecovery(known);
  }

  /**
   * After a recovery, takes a value that an earlier run wrote for the import's own again. A missing setting
   * is never recognized, because a user may have deleted it.
   */
  async recognize(name: string, setting: Setting): Promise<void> {
    const known = this.known(name);
    if (known?.earlier === undefined || !this.predatesRecovery(known)) return;
    const here = digestOf(await this.get(setting));
    if (known.earlier.includes(here)) await this.#noteCopy(name, { source: INTERIM, here, isComplete: true });
  }

  async get(setting: Setting): Promise<unknown> {
    return setting.get?.(this.#store, this.bucket).catch(absent);
  }

  mayReplace({ setting, value, leftOut }: Wanted, here: unknown, known: Known): boolean {
    if (digestOf(here) === known?.here || isDeepStrictEqual(here, value)) return true;
    if (wasNeverSet(setting, here, known)) return true;
    const mayChange = value !== undefined || this.predatesRecovery(known);
    return this.#parts.overwrites && mayChange && leftOut === undefined && known?.isComplete !== false;
  }

  /** Call `note` afterwards. */
  async put({ name, setting, sources, value: whole }: Wanted, value: unknown): Promise<void> {
    if (typeof setting.order !== 'string') {
      const source = value === whole ? sources[0] : INTERIM;
      await this.#record(attemptOf(name), { source, here: digestOf(value), isComplete: true });
    }
    if (value === undefined) await setting.remove?.(this.#store, this.bucket);
    else await setting.put?.(this.#store, this.bucket, value);
  }

  async note({ name, setting, sources }: Wanted, isComplete: boolean): Promise<void> {
    await this.#noteCopy(name, { source: sources[0], here: digestOf(await this.get(setting)), isComplete });
    await this.#record(attemptOf(name), undefined);
  }

  /** Notes the last write of an interrupted run, if it has taken effect. */
  async settle(name: string, setting: Setting): Promise<void> {
    const attempt = this.known(attemptOf(name));
    if (attempt === undefined) return;
    if (digestOf(await this.get(setting)) === attempt.here) await this.#noteCopy(name, attempt);
    await this.#record(attemptOf(name), undefined);
  }

  #noteCopy(name: string, copy: NonNullable<Known>): Promise<unknown> {
    const { here = copy.here, earlier: before = [] } = this.known(name) ?? {};
    const all = [...new Set([here, ...before])].filter(
      (one) => one !== copy.here && one !== digestOf(undefined),
    );
    return this.#record(name, {
      ...copy,
      ...(all.length > 0 && { earlier: all.slice(0, EARLIER_VALUES_MAX) }),
    });
  }

  #record(name: string, copy: Known): Promise<unknown> {
    return this.#parts.journal.noteSetting(this.bucket, name, copy);
  }
}

/** A setting that an import has written, and that is missing now, was deleted by a user. */
function wasNeverSet(setting: Setting, here: unknown, known: Known): boolean {
  const wasWritten = hasValue(known);
  if (here === undefined) return !wasWritten || setting.isPermanent === true;
  return !wasWritten && setting.isBare?.(here) === true;
}

function hasValue(known: Known): boolean {
  return known !== undefined && known.here !== digestOf(undefined);
}

/** The name under which the journal has a write of a setting until its result is noted. */
function attemptOf(name: string): string {
  return `${name}:attempt`;
}

/** Whether the import's last copy was made from this document. */
export function isFrom({ sources }: Wanted, known: Known): boolean {
  return known !== undefined && sources.includes(known.source);
}

/** This cluster may normalize a document, so the journal is asked too. */
export function isWritten(wanted: Wanted, here: unknown, known: Known): boolean {
  // A policy is stored verbatim, and an earlier release may have translated the same one too widely.
  if (wanted.name === 'policy' && typeof here === 'string')
    return typeof wanted.value === 'string' && withSortedLists(here) === withSortedLists(wanted.value);
  const isAsNoted = isFrom(wanted, known) && known?.isComplete === true && digestOf(here) === known.here;
  return isAsNoted || isDeepStrictEqual(here, wanted.value);
}

export function digestOf(value: unknown): string {
  return createHash('sha256')
    .update(JSON.stringify(value ?? null))
    .digest('hex');
}

export function reasonOf(error: unknown): string {
  const element = isS3Error(error) ? error.fields['Element'] : undefined;
  return element === undefined ? messageOf(error) : `it uses ${element}, which Predastore does not support`;
}

export function isRefusal(error: unknown): boolean {
  return isS3Error(error) && error.status < 500 && !isTransientFailure(error);
}
