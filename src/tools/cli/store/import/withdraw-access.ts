// Withdraws the access that the source no longer gives, before the objects of a bucket are copied.
//
// Invariants:
//   1. It changes only the settings that the import may replace.
//   2. It throws if an earlier copy of a setting may still give more access than the source does.
//   3. It throws if this cluster does not take a limit that the objects have at the source.

import { isDeepStrictEqual } from 'node:util';
import { PredastoreError } from '../../../../base/core/errors.ts';
import { isS3Error } from '../../../../contracts/s3-errors.ts';
import { stopIfFatal } from './failures.ts';
import {
  digestOf,
  INTERIM,
  isRefusal,
  isWritten,
  reasonOf,
  type SettingCopies,
  type Wanted,
} from './setting-copies.ts';
import { SETTINGS, type Interim, type Setting } from './setting-table.ts';

export const OUTDATED =
  'an earlier run copied it, and it may now allow or delete more than at the source; let the import copy it ' +
  'again (without --skip), or replace it here';

const UNREADABLE = 'the source does not show it; correct that, or replace it here';

export interface Withdrawal {
  readonly name: string;
  readonly setting: Setting;
  readonly isSkipped: boolean;
  /** Resolves with undefined if the setting could not be read at the source. */
  readonly findWanted: () => Promise<Wanted | undefined>;
}

/** Resolves with true if the setting has been given the value of the source. */
export async function withdrawAccess(
  copies: SettingCopies,
  { name, setting, isSkipped, findWanted }: Withdrawal,
): Promise<boolean> {
  const { order } = setting;
  if (typeof order === 'string' || (isSkipped && setting.whenSkipped === undefined)) return false;
  try {
    await copies.settle(name, setting);
    const wanted = await findWanted();
    if (wanted !== undefined && !isSkipped) return await writeInterim(copies, wanted, order);
    const here = await copiedGrants(copies, name);
    if (here === undefined) return false;
    if (wanted === undefined) throw new PredastoreError('peer-rejected', UNREADABLE);
    if (isDeepStrictEqual(order.between(here, wanted.value, copies.bucket), here)) return false;
    throw new PredastoreError('peer-rejected', OUTDATED);
  } catch (error) {
    await requireHarmless(copies, name, error);
    return false;
  }
}

/** A refusal is harmless if no import has given access. The write after the objects then lists it. */
async function requireHarmless(copies: SettingCopies, name: string, error: unknown): Promise<void> {
  stopIfFatal(error);
  const mayGrant = (one: string): Promise<boolean> =>
    copiedGrants(copies, one).then(
      (here) => here !== undefined,
      (failure: unknown) => {
        stopIfFatal(failure);
        return true;
      },
    );
  if (isRefusal(error) && !(await mayGrant(name)) && !(await mayGrant('policy'))) return;
  const problem = `its setting "${name}" here may give more access than the source's`;
  const message = `its objects were not copied, because ${problem}: ${reasonOf(error)}`;
  throw new PredastoreError('peer-rejected', message, error);
}

async function writeInterim(
  copies: SettingCopies,
  wanted: Wanted,
  order: Interim<unknown>,
): Promise<boolean> {
  const { name, setting, value } = wanted;
  const known = copies.known(name);
  if ((value ?? known) === undefined) return false;
  const here = await copies.get(setting);
  if (!copies.mayReplace(wanted, here, known) || isWritten(wanted, here, known)) return false;
  const isFinal = await replace(copies, wanted, here, order).catch(async (error: unknown) => {
    if (isRefusal(error)) await requireLimits(copies, wanted, order);
    throw error;
  });
  if (!isFinal) await requireLimits(copies, wanted, order);
  return isFinal;
}

async function requireLimits(
  copies: SettingCopies,
  { setting, value }: Wanted,
  order: Interim<unknown>,
): Promise<void> {
  if (value === undefined || order.missingLimit === undefined) return;
  const missing = order.missingLimit(await copies.get(setting), value, copies.bucket);
  if (missing !== undefined) throw new PredastoreError('peer-rejected', missing);
}

/** Writes the interim value. If this cluster refuses that, it removes what `here` grants. */
async function replace(
  copies: SettingCopies,
  wanted: Wanted,
  here: unknown,
  order: Interim<unknown>,
): Promise<boolean> {
  const interim = order.between(here, wanted.value, copies.bucket);
  if (isDeepStrictEqual(interim, here)) return false;
  try {
    return await write(copies, wanted, interim);
  } catch (error) {
    const withoutGrants = order.between(here, undefined, copies.bucket);
    const grantsNothing = isDeepStrictEqual(withoutGrants, here);
    if (isRefusal(error) && !grantsNothing) return write(copies, wanted, withoutGrants);
    // The write after the objects lists a value that this cluster cannot store.
    if (grantsNothing && isInvalid(error)) return false;
    throw error;
  }
}

function isInvalid(error: unknown): boolean {
  return isS3Error(error) && error.status === 400;
}

async function write(copies: SettingCopies, wanted: Wanted, value: unknown): Promise<boolean> {
  const isFinal = value !== undefined && isDeepStrictEqual(value, wanted.value);
  const noted: Wanted = isFinal ? { ...wanted, value } : { ...wanted, sources: [INTERIM, INTERIM] };
  await copies.put(noted, value);
  await copies.note(noted, true);
  return isFinal;
}

/** The value here, if an import wrote it and it gives access. */
async function copiedGrants(copies: SettingCopies, name: string): Promise<unknown> {
  const setting = SETTINGS[name];
  if (typeof setting?.order !== 'object' || !copies.wasCopied(name)) return undefined;
  const here = await copies.get(setting);
  const grants = !isDeepStrictEqual(setting.order.between(here, undefined, copies.bucket), here);
  return grants && digestOf(here) === copies.known(name)?.here ? here : undefined;
}
