// Hands data that the page has built to the browser as a download.

import { h } from './dom.ts';

/** The browser has begun to save the file by then. */
const LINK_LIFE_MS = 60_000;

export function saveFile(name: string, parts: readonly BlobPart[]): void {
  const href = URL.createObjectURL(new Blob([...parts], { type: 'application/octet-stream' }));
  h('a', { href, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(href), LINK_LIFE_MS);
}
