// Defines the result of one check of `predastore doctor`.
//
// Invariants:
//   1. `ok` states something that was observed. A check that could not be made is `unknown`.
//   2. Every other result than `ok` has a remedy.

import type { ReplyOf } from '../../contracts/operations.ts';
import { messageOf } from '../../base/core/errors.ts';
import { MACHINE_KINDS, type MachineCode } from '../health/machine-findings.ts';

export type Check = ReplyOf<'AdminDoctor'>['checks'][number];
export type Result = Check['result'];

export type CheckName =
  | 'cluster'
  | 'node'
  | 'ports'
  | 'clock'
  | 'udp-buffers'
  | 'descriptors'
  | 'files'
  | 'file-system'
  | 'memory'
  | 'address'
  | 'redundancy'
  | 'fsync'
  | 'speed'
  | 'disks'
  | 'versions'
  | 'certificates'
  | 'iam'
  | 'policies'
  | 'lifecycle'
  | 'uploads'
  | 'configuration';

/** Worst first. */
export const RESULTS: readonly Result[] = ['failed', 'warning', 'unknown', 'ok'];
/** The limit of the schema. */
const TEXT_MAX = 1024;
const EXAMPLES_MAX = 10;

export function ok(check: CheckName, detail: string): Check {
  return { check, result: 'ok', detail: detail.slice(0, TEXT_MAX) };
}

const problem =
  (result: Exclude<Result, 'ok'>) =>
  (check: CheckName, detail: string, remedy: string): Check => ({
    check,
    result,
    detail: detail.slice(0, TEXT_MAX),
    remedy: remedy.slice(0, TEXT_MAX),
  });

export const failed = problem('failed');
export const warning = problem('warning');
export const unknown = problem('unknown');

/** A result that is also a finding. Its kind decides the name of the check and the severity. */
export function found(code: MachineCode, detail: string, remedy: string): Check {
  const { check, severity } = MACHINE_KINDS[code];
  return { ...(severity === 'critical' ? failed : warning)(check, detail, remedy), code, severity };
}

/** The first names of a list, and the number of the others. */
export function examplesOf(names: readonly string[]): string {
  const more = names.length > EXAMPLES_MAX ? ` and ${names.length - EXAMPLES_MAX} more` : '';
  return `${names.slice(0, EXAMPLES_MAX).join(', ')}${more}`;
}

export function worstFirst<T extends Check>(checks: readonly T[]): T[] {
  return checks.toSorted((a, b) => RESULTS.indexOf(a.result) - RESULTS.indexOf(b.result));
}

/** Turns an error into an `unknown` result, so that one check cannot prevent the others. */
export async function attempt(
  name: CheckName,
  make: () => readonly Check[] | Promise<readonly Check[]>,
): Promise<readonly Check[]> {
  try {
    return await make();
  } catch (error) {
    const remedy = 'Correct that error, or run `predastore doctor` as root on the machine.';
    return [unknown(name, `The check could not be made: ${messageOf(error)}.`, remedy)];
  }
}
