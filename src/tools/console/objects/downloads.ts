// Downloads objects through presigned links, so that the browser streams them to disk at any size. Such a
// download cannot have a path, so the page collects a folder in a ZIP archive.

import { note } from '../dialog.ts';
import { h } from '../dom.ts';
import { bytesText, countText, nameText } from '../format.ts';
import type { Entry, Place } from '../s3.ts';
import { saveFile } from '../save-file.ts';
import { describeFailure, isRefusal, type Session } from '../session.ts';
import { percentEncoded } from '../sign.ts';
import { fileNameOf, keyProblem } from './object-names.ts';
import { isFolder, objectsIn } from './selection.ts';
import { zipOf, type ZipFile } from './zip.ts';

const DOWNLOADS_MAX = 100;
const ARCHIVE_FILES_MAX = 1000;
/** The browser holds the archive until it is complete. */
const ARCHIVE_BYTES_MAX = 1024 ** 3;
const LINK_LIFE_S = 3600;
/** Browsers drop downloads that start in a burst. */
const START_INTERVAL_MS = 300;
/** The browser would decode an object with a `Content-Encoding`, and save more bytes than its listed size. */
const AS_STORED = { 'response-content-encoding': 'identity' };

/** The reply is always a file, whatever the media type of the object is. */
export function downloadLink(session: Session, { bucket, key }: Place, version = ''): string {
  const name = percentEncoded(fileNameOf(key));
  return session.linkTo(bucket, key, LINK_LIFE_S, {
    'response-content-disposition': `attachment; filename*=UTF-8''${name}`,
    'response-content-type': 'application/octet-stream',
    ...AS_STORED,
    ...(version !== '' && { versionId: version }),
  });
}

/** `names` are in `folder`. */
export async function downloadSelected(
  session: Session,
  folder: Place,
  names: readonly string[],
  onProgress: (text: string) => void,
): Promise<void> {
  const { bucket } = folder;
  const files = names.filter((name) => !isFolder(name));
  const inFolders = await objectsIn(session, { bucket, names: names.filter(isFolder) }, ARCHIVE_FILES_MAX);
  if (inFolders.some(({ key }) => !isFolder(key))) {
    const others = await objectsIn(session, { bucket, names: files }, ARCHIVE_FILES_MAX);
    const [only] = names.length === 1 ? names : [];
    const name = fileNameOf((only ?? folder.key).slice(0, -1)) || bucket;
    saveFile(`${name}.zip`, [await archiveOf(session, folder, [...inFolders, ...others], onProgress)]);
  } else await startDownloads(session, bucket, files);
}

async function archiveOf(
  session: Session,
  { bucket, key: prefix }: Place,
  entries: readonly Entry[],
  onProgress: (text: string) => void,
): Promise<Blob> {
  const bytes = entries.reduce((sum, entry) => sum + entry.bytes, 0);
  if (entries.length > ARCHIVE_FILES_MAX || bytes > ARCHIVE_BYTES_MAX)
    throw new Error(
      `The console downloads folders of at most ${countText(ARCHIVE_FILES_MAX, 'object')} and ${bytesText(ARCHIVE_BYTES_MAX)}. Use an S3 client for more.`,
    );
  // Such a path could be unpacked outside the folder. Windows also separates folders with backslashes.
  const odd = entries.find(
    ({ key }) => keyProblem(key.slice(prefix.length).replaceAll('\\', '/')) !== undefined,
  );
  if (odd !== undefined)
    throw new Error(`${nameText(odd.key)} is no valid path for a file. Download it by itself.`);
  const files: ZipFile[] = [];
  for (const { key, tag, modified } of entries) {
    onProgress(`Fetched ${files.length.toLocaleString()} of ${entries.length.toLocaleString()} …`);
    const { blob } = await session
      .s3({ method: 'GET', bucket, key, query: AS_STORED, headers: { 'if-match': `"${tag}"` }, as: 'blob' })
      .catch((error: unknown) => {
        const reason = isRefusal(error, 'PreconditionFailed')
          ? 'It was changed meanwhile.'
          : describeFailure(error);
        throw new Error(`${nameText(key)} could not be downloaded. ${reason}`, { cause: error });
      });
    files.push({ path: key.slice(prefix.length), modified: new Date(modified), data: blob });
  }
  return zipOf(files);
}

async function startDownloads(session: Session, bucket: string, keys: readonly string[]): Promise<void> {
  if (keys.length === 0) throw new Error('The selected folders are empty.');
  if (keys.length > DOWNLOADS_MAX)
    throw new Error(
      `The console downloads at most ${DOWNLOADS_MAX} objects at once. Use an S3 client for more.`,
    );
  note(`Downloading ${countText(keys.length, 'object')}. The browser may ask you to allow several files.`);
  for (const key of keys) {
    h('a', { href: downloadLink(session, { bucket, key }), download: true }).click();
    await new Promise((resolve) => setTimeout(resolve, START_INTERVAL_MS));
  }
}
