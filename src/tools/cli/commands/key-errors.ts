// Prints the keys that a page of a restore or a fork has failed for.

import type { ReplyOf } from '../../../contracts/operations.ts';
import { onOneLine } from '../store/location.ts';
import type { Output } from '../store/output.ts';

type Page = Pick<ReplyOf<'ForkBucket'>, 'Errors' | 'EncodingType'>;

/** Over HTTP the keys are percent-encoded, because XML cannot carry every key. */
export function decodedKey({ EncodingType }: Page, key: string): string {
  return EncodingType === 'url' ? decodeURIComponent(key) : key;
}

export function logKeyErrors(output: Output, page: Page): void {
  for (const { Key: key, Code, Message } of page.Errors ?? []) {
    const Key = decodedKey(page, key);
    output.log(
      output.json ? JSON.stringify({ Key, Code, Message }) : `${onOneLine(Key)}: ${Message} (${Code})`,
    );
  }
}
