// Corrupts chosen rows in the file of a view.

import { open, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect } from '@jest/globals';
import type { MetadataPlane } from '../../src/metadata/metadata-store.ts';
import { VIEW_FILE } from '../../src/metadata/view/view-file.ts';

/** Flips a bit wherever the view has this text, also under a running node. */
export async function corruptView(
  { plane, directory }: { readonly plane?: MetadataPlane; readonly directory: string },
  text: string,
): Promise<void> {
  await plane?.blobs.catchUp();
  const bytes = await readFile(join(directory, VIEW_FILE));
  expect(bytes.includes(text)).toBe(true);
  const file = await open(join(directory, VIEW_FILE), 'r+');
  for (let place = bytes.indexOf(text); place >= 0; place = bytes.indexOf(text, place + 1))
    await file.write(Buffer.from([bytes.readUInt8(place) ^ 1]), 0, 1, place);
  await file.close();
}
