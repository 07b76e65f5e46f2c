// Loads and saves one configuration document of a bucket or an object.
//
// Invariants:
//   1. Only a successful load can be followed by a save. A failed load never looks like "not configured".
//   2. A save is refused if the stored document has changed since the load. S3 has no conditional write for
//      settings, so a change between that check and the write is still overwritten.

import { isRefusal, type S3Caller } from '../session.ts';
import type { SettingForm } from './form-model.ts';

export type SettingName = Pick<SettingForm, 'subresource' | 'absentCode' | 'keptHeaders'>;

export interface Owner {
  readonly bucket: string;
  readonly key?: string;
}

export interface StoredSetting {
  /** Empty if the setting is not configured. */
  readonly text: string;
  /** Replaces the document. An empty text deletes it. */
  readonly save: (text: string) => Promise<void>;
}

export async function loadSetting(
  session: S3Caller,
  owner: Owner,
  name: SettingName,
): Promise<StoredSetting> {
  const target = { ...owner, query: { [name.subresource]: '' } };
  const read = async (): Promise<{ text: string; headers: Record<string, string> }> => {
    try {
      const { text, header } = await session.s3({ method: 'GET', ...target });
      const kept = (name.keptHeaders ?? []).filter((one) => header(one) !== '');
      return { text, headers: Object.fromEntries(kept.map((one) => [one, header(one)])) };
    } catch (error) {
      if (name.absentCode !== undefined && isRefusal(error, name.absentCode))
        return { text: '', headers: {} };
      throw error;
    }
  };
  const { text } = await read();
  const save = async (body: string): Promise<void> => {
    const { text: current, headers } = await read();
    if (current !== text)
      throw new Error(
        'This setting was changed elsewhere after it was loaded. Reset the form and try again.',
      );
    await session.s3(
      body === '' ? { method: 'DELETE', ...target } : { method: 'PUT', ...target, headers, body },
    );
  };
  return { text, save };
}
