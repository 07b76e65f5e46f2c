// What the commands for the settings of a bucket have in common: each names its bucket as an argument, and
// takes either values, `--show` or `--clear`.

import { misuse, type Flags } from '../command.ts';
import type { Comparison } from './change-setting.ts';

export interface Target {
  readonly bucket?: string;
  readonly account?: string;
}

interface Line {
  readonly flags: { readonly bucket?: string; readonly account?: string };
  readonly args: readonly string[];
}

/** `values` are the options that set the setting. Undefined if the line has none of the three. */
export function actionOf(flags: Flags, values: readonly string[]): 'show' | 'set' | 'clear' | undefined {
  const [value, clearing, show] = [values, ['clear'], ['show']].map((names) =>
    names.find((name) => flags[name] !== undefined),
  );
  if (show !== undefined && (value ?? clearing) !== undefined)
    throw misuse(`--show changes nothing: leave it out, or leave out --${value ?? clearing}`);
  if (clearing !== undefined && value !== undefined)
    throw misuse(`--${clearing} removes the whole setting: leave it out, or leave out --${value}`);
  if (value !== undefined) return 'set';
  if (clearing !== undefined) return 'clear';
  return show === undefined ? undefined : 'show';
}

/** Empty if the line names neither a bucket nor an account. */
export function targetOf({ flags: { bucket, account }, args: [first] }: Line): Target {
  if (bucket !== undefined && account !== undefined)
    throw misuse('name a bucket or an account, but not both');
  if (account !== undefined) return { account };
  const name = bucket ?? first;
  if (name === '') throw misuse('the name of the bucket is empty');
  return name === undefined ? {} : { bucket: name };
}

export function requireTarget({ bucket, account }: Target, subcommand: string): void {
  if ((bucket ?? account) === undefined)
    throw misuse(`name a bucket, as in "predastore bucket ${subcommand} photos", or give --account ACCOUNT`);
}

export function targetText({ bucket, account = '' }: Target): string {
  return bucket === undefined ? `account ${account}` : `bucket ${bucket}`;
}

/** The command that sets a setting of the target. */
export function commandFor(subcommand: string, target: Target): Pick<Comparison, 'command' | 'options'> {
  const { bucket, account } = target;
  return {
    command: ['bucket', subcommand, ...(bucket === undefined ? [] : [bucket])],
    options: { '--account': account },
  };
}
