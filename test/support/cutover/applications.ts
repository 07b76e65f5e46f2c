// Real applications of the site in minio-site.ts. They get their settings once, and know only one endpoint.

import { once } from 'node:events';
import { mkdir } from 'node:fs/promises';
import { createServer } from 'node:http';
import { fileURLToPath } from 'node:url';
import { PYTHON } from '../aws-clients/pinned-clients.ts';
import { openBrowser } from '../browser.ts';
import { mcEnvironment } from '../minio-clients.ts';
import { runClient } from '../outside-client.ts';
import { keyOf } from './minio-site.ts';

const GALLERY = fileURLToPath(new URL('gallery.py', import.meta.url));

export interface Applications {
  /** A shell in the applications' directory, in which `mc` has the alias `store`, and `restic` a repository. */
  shell(script: string): Promise<string>;
  /** Runs gallery.py, which names its new objects after `name`. */
  gallery(name: string): Promise<{ albums: object; cats: string[]; links: object }>;
  /** Uploads `text` and downloads it again with the gallery's links, from a page on another origin. */
  browse(links: object, text: string): Promise<object>;
  close(): Promise<void>;
}

export async function installApplications(
  endpoint: string,
  directory: string,
  chromium: string,
): Promise<Applications> {
  await mkdir(directory);
  const { host, hostname } = new URL(endpoint);
  const settings = {
    ...mcEnvironment(directory),
    RESTIC_REPOSITORY: `s3:${endpoint}/backups/restic`,
    RESTIC_PASSWORD: 'test-password',
    RESTIC_CACHE_DIR: `${directory}/restic-cache`,
    AWS_ACCESS_KEY_ID: 'restic-key',
    AWS_SECRET_ACCESS_KEY: keyOf('restic-key').secretAccessKey,
    GALLERY_HOST: host,
    GALLERY_KEY: 'gallery',
    GALLERY_SECRET: keyOf('gallery').secretAccessKey,
  };
  const shell = (script: string) =>
    runClient(endpoint, ['sh', '-ec', `cd ${directory}\n${script}`], settings);
  await shell(`mc alias set store ${endpoint} sync ${keyOf('sync').secretAccessKey}`);

  const site = createServer((_request, response) => response.end('<!doctype html><title>Gallery</title>'));
  await once(site.listen(0, hostname), 'listening');
  const browser = await openBrowser(chromium);
  return {
    shell,
    gallery: async (name) => JSON.parse(await runClient(endpoint, [PYTHON, '-I', GALLERY, name], settings)),
    browse: async (links, text) => {
      // A new page has its own context, so it has cached no preflight.
      const page = await browser.newPage();
      await page.goto(`http://${hostname}:${site.address().port}/`);
      const seen = await page.evaluate(useLinks, { links, text });
      await page.close();
      return seen;
    },
    close: async () => {
      await browser.close();
      site.close();
    },
  };
}

/** Runs in the page. */
async function useLinks({ links, text }) {
  const post = (content) => {
    const body = new FormData();
    for (const [name, value] of Object.entries(links.fields)) body.append(name, value);
    body.append('file', new Blob([content]));
    return fetch(links.post, { method: 'POST', body });
  };
  const put = await fetch(links.put, { method: 'PUT', body: text, headers: { 'content-type': 'image/png' } });
  const posted = await post(text);
  // Some upload libraries send cookies, and the reply must then name the origin instead of `*`.
  const got = await fetch(links.get, { credentials: 'include', cache: 'no-store' });
  const part = await fetch(links.getPosted, { headers: { range: 'bytes=0-1' }, cache: 'no-store' });
  return {
    put: [put.status, put.headers.get('etag')],
    post: [posted.status, posted.headers.get('etag')],
    get: [got.status, got.headers.get('etag'), got.headers.get('content-type'), await got.text()],
    range: [part.status, part.headers.get('content-range'), await part.text()],
    tooLarge: (await post('x'.repeat(101))).status,
    otherKey: (await fetch(links.get.replace('-put?', '-form?'))).status,
  };
}
