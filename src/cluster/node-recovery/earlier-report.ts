// Carries the report of a recovery over into that of the next one.
//
// A node may restore its view a second time before the operator has read the report, for example after a
// crash in its first start. That view already has every guess of the first attempt, so the second one finds
// nothing to report.

import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { ifExists } from '../../base/platform/if-exists.ts';
import { anyFields, isObject, parsed, type Fields } from '../../contracts/stored-fields.ts';
import { namedFields, unionOf, type NamedKeys } from '../../objects/recovery/name-list.ts';
import type { DataDirectory } from '../../storage/data-directory/data-directory.ts';
import { REPORT_FILE } from './recovery-request.ts';

const isNamedKeys = (value: unknown): value is NamedKeys => namedFields(value) === undefined;

/** Adds the names and the sections of the stored report. All other values are those of `report`. */
export async function withEarlierReport(directory: DataDirectory, report: object): Promise<object> {
  const earlier = parsed(anyFields, await ifExists(readFile(join(directory.path, REPORT_FILE))));
  return joined(earlier ?? {}, { ...report });
}

function joined(earlier: Fields, later: Fields): Fields {
  const entries = Object.entries(later).map(([key, value]): [string, unknown] => {
    const before = earlier[key];
    if (isNamedKeys(before) && isNamedKeys(value)) return [key, unionOf(value, before)];
    return [key, isObject(before) && isObject(value) ? joined(before, value) : (value ?? before)];
  });
  return { ...earlier, ...Object.fromEntries(entries) };
}
