// Downloads objects through presigned links, so that the browser streams them to disk at any size.

import { h } from '../dom.ts';
import type { Place } from '../s3.ts';
import type { Session } from '../session.ts';
import { fileNameOf } from './object-names.ts';

export const DOWNLOADS_MAX = 100;
const LINK_LIFE_S = 3600;
/** Browsers drop downloads that start in a burst. */
const START_INTERVAL_MS = 300;

/** The reply is always a file, whatever the media type of the object is. */
export function downloadLink(session: Session, { bucket, key }: Place, version = ''): string {
  const name = encodeURIComponent(fileNameOf(key)).replace(/['()*]/g, '_');
  return session.linkTo(bucket, key, LINK_LIFE_S, {
    'response-content-disposition': `attachment; filename*=UTF-8''${name}`,
    'response-content-type': 'application/octet-stream',
    ...(version !== '' && { versionId: version }),
  });
}

export async function startDownloads(
  session: Session,
  bucket: string,
  keys: readonly string[],
): Promise<void> {
  for (const key of keys) {
    h('a', { href: downloadLink(session, { bucket, key }), download: true }).click();
    await new Promise((resolve) => setTimeout(resolve, START_INTERVAL_MS));
  }
}
