// Words what the object commands did, what a dry run found, and that a recursive command found nothing.

import { isS3Error } from '../../../contracts/s3-errors.ts';
import { show, type Location } from './location.ts';
import { folderOf } from './objects.ts';
import { result } from './output.ts';
import type { Session } from './store-command.ts';

/** Prints one transfer, which a dry run has only planned. */
export function printTransfer(
  { output, isDryRun }: Session,
  document: object,
  from: string,
  to: string,
): Promise<void> {
  if (!isDryRun) return result(output, document, `${from} -> ${to}`);
  return result(output, { ...document, DryRun: true }, `would copy ${from} -> ${to}`);
}

/** Gives `3 objects copied`, or `3 objects would be copied`. */
export function doneText({ isDryRun }: Session, amount: string, participle: string): string {
  return `${amount} ${isDryRun ? 'would be ' : ''}${participle}`;
}

/** `location` is the prefix as it was typed, which may be the key of an object. */
export async function warnOfEmptyPrefix(session: Session, location: Location): Promise<void> {
  const advice = (await isObject(session, location))
    ? ` ${show(location)} is a single object, so leave out -r.`
    : '';
  const folder = show(folderOf(location));
  session.warn('NothingFound', `there is nothing to do, because no object is below ${folder}.${advice}`);
}

async function isObject({ store }: Session, { bucket, key }: Location): Promise<boolean> {
  if (key === '' || key.endsWith('/')) return false;
  try {
    await store.headObject({ Bucket: bucket, Key: key });
    return true;
  } catch (error) {
    // The answer only selects the advice, and a caller that may list need not be allowed to read.
    if (isS3Error(error)) return false;
    throw error;
  }
}
