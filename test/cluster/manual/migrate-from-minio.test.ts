// A site leaves a real MinIO by the commands of docs/guide/migrate-from-minio.md, and only its host name
// moves. Its applications keep their settings, and every request that MinIO refused is still refused.
//
// The tests are the steps of one migration, so each needs those before it.

import { createHash } from 'node:crypto';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import { findBrowser } from '../../support/browser.ts';
import { allowedRequests } from '../../support/cutover/access-matrix.ts';
import { installApplications } from '../../support/cutover/applications.ts';
import { startHostName } from '../../support/cutover/host-name.ts';
import { setUpSite } from '../../support/cutover/minio-site.ts';
import { at, callsOf } from '../../support/cutover/s3-calls.ts';
import { documentedCommands } from '../../support/documented-commands.ts';
import { GuideBlocks } from '../../support/guide-blocks.ts';
import { Machines } from '../../support/machines.ts';
import { hasMc, hasMinioPy, mcEnvironment } from '../../support/minio-clients.ts';
import { hasMinio, startMinio } from '../../support/other-stores.ts';
import { isInstalled } from '../../support/outside-client.ts';
import { Terminal } from '../../support/terminal.ts';

const LIMIT_MS = 300_000;
const chromium = findBrowser();
const hasPrograms = hasMinio && hasMc() && hasMinioPy() && isInstalled('restic', 'version') && chromium;

/** docs/reference/import.md names these. */
const STRICTER_HERE = [
  'dropbox: write with a legal hold',
  'root-audit: shorten a retention',
  'root-audit: write with a legal hold',
  'anonymous: delete a version in photos/shared',
  'anonymous: read a version in photos/shared',
  'anonymous: write with tags in uploads/inbox',
];

const blocks = new GuideBlocks(import.meta.url);
const take = (heading: string): string => blocks.take('migrate-from-minio.md', heading);

let machines;
let minio;
let hostName;
let node;
let terminal;
let applications;
/** The only address that the applications know. */
let endpoint;
/** What the applications and the identities saw at MinIO. */
const before = {};

async function setUp() {
  [machines, minio] = [await Machines.create(), await startMinio()];
  const { hostname, port } = new URL(minio.endpoint);
  const address = `${machines.network}.20`;
  endpoint = `http://${address}:${port}`;
  hostName = await startHostName(address, Number(port), hostname);
  const home = join(machines.directory, 'home');
  node = machines.add({ environment: { ...mcEnvironment(home), HOME: home, XDG_STATE_HOME: home } });
  await Promise.all([node.init(), setUpSite(minio, machines.directory)]);
  applications = await installApplications(endpoint, join(machines.directory, 'applications'), chromium);
  terminal = new Terminal(node, {
    'http://minio.example.com:9000': endpoint,
    'http://predastore.example.com:9000': `http://${node.address}:${port}`,
    '= 9000': `= ${port}`,
    '0.0.0.0': node.address,
    '/etc/predastore': node.configDir,
    '/mnt/drive*': join(minio.directory, 'data*'),
  });
}

/** Uploads and downloads in Chromium, with links from the gallery. */
async function expectBrowserToWork(links, text) {
  const etag = `"${createHash('md5').update(text).digest('hex')}"`;
  expect(await applications.browse(links, text)).toEqual({
    put: [200, etag],
    post: [204, etag],
    get: [200, etag, 'image/png', text],
    range: [206, `bytes 0-1/${text.length}`, text.slice(0, 2)],
    tooLarge: 400,
    otherKey: 403,
  });
}

/** Resolves with the objects that it copied. */
async function mirror() {
  const lines = await applications.shell('mc mirror --json --overwrite --remove files store/documents');
  return [...lines.matchAll(/"target":"store\/documents\/(.*?)"/g)].map(([, key]) => key).sort();
}

/** The lines of `output` that are indented below `title`. */
function printedBelow(title, output) {
  const [, lines = ''] = new RegExp(`^${title}\n((?:  .*\n)+)`, 'm').exec(output) ?? [];
  return lines.replaceAll(/^ {2}/gm, '');
}

(hasPrograms ? describe : describe.skip)('Migrate from MinIO', () => {
  /** The output of the first import. */
  let firstRun;
  const step = (name, work) => test(name, work, LIMIT_MS);

  beforeAll(setUp, LIMIT_MS);
  afterAll(async () => {
    await applications?.close();
    hostName?.close();
    await minio?.stop();
    await machines?.close();
  }, LIMIT_MS);

  step('mc and restic work at MinIO', async () => {
    await applications.shell('mkdir files; for name in kept changed removed; do echo 1 > files/$name; done');
    expect(await mirror()).toEqual(['changed', 'kept', 'removed']);
    await applications.shell('mc ready store; restic init; restic backup files');
  });

  step('steps 1 and 2 copy the buckets, and list the one setting that only MinIO has', async () => {
    await terminal.run(take('1. Prepare'), minio.accessKeyId, minio.secretAccessKey);
    firstRun = await terminal.try(take('2. Copy the buckets'));
    expect(firstRun).toMatchObject({ code: 1, stdout: expect.stringContaining('1 NOT copied') });
    expect(firstRun.stdout).toContain('Not checked: keys that MinIO hides');
  });

  step('step 3 copies the users and keys', async () => {
    await terminal.run(take('3. Copy users and keys'));
    const [rootKey] = documentedCommands('import.md', 'The root key', 1);
    await terminal.run('(umask 077 && echo "$AWS_SECRET_ACCESS_KEY" > root-secret)');
    await terminal.run(rootKey.replace('ROOT', minio.accessKeyId));
  });

  step('step 4 has the commands that the import printed', async () => {
    const commands = printedBelow('To match them, run:', firstRun.stdout);
    expect(commands).toBe(take("4. Match MinIO's defaults"));
    await terminal.run(commands);
  });

  step("step 5 serves MinIO's port", async () => {
    await terminal.run(take("5. Serve MinIO's address") + take("5. Serve MinIO's address"));
  });

  step(
    'meanwhile the applications go on at MinIO, which allows some requests and refuses others',
    async () => {
      await applications.shell('echo 22 > files/changed; rm files/removed');
      expect(await mirror()).toEqual(['changed', 'removed']);
      before.gallery = await applications.gallery('before');
      await expectBrowserToWork(before.gallery.links, 'at MinIO');
      before.allowed = await allowedRequests(endpoint, minio, minio);
      expect(before.allowed).toEqual(
        expect.arrayContaining(['alice: read photos/cat.jpg', 'restic-key: read backups/restic/config']),
      );
      expect(
        before.allowed.filter((line) => /^(former|sync-disabled|newcomer)|the locked/.test(line)),
      ).toEqual([]);
      before.listing = await applications.shell('mc ls --json --recursive store/documents');
      before.link = JSON.parse(
        await applications.shell('mc share download --json store/homes/bob/note'),
      ).share;
    },
  );

  step('step 6 exits with 0, given the flag that the import printed', async () => {
    const flag = printedBelow('Once you have handled an item, accept it with its flag:', firstRun.stdout);
    expect(flag).toBe('--accept documents:versioning\n');
    await terminal.run(take('6. Cut over').replace('--accept photos:notification\n', flag));
  });

  step('step 7 copies the key that MinIO hides', async () => {
    expect(await terminal.run(take('7. Copy hidden keys'))).toBe('uploads/table/part-1\n');
    await terminal.run(take('7. Copy hidden keys'), node.access.accessKeyId, node.access.secretAccessKey);
  });

  step('after step 8, mc finds its files unchanged, and its link still works', async () => {
    hostName.pointAt(node.address);
    expect(await applications.shell('mc ready store')).toContain('is ready');
    expect(await applications.shell('mc ls --json --recursive store/documents')).toBe(before.listing);
    expect(await (await fetch(before.link)).text()).toBe('homes/bob/note');
    await applications.shell('echo 333 > files/added');
    expect(await mirror()).toEqual(['added']);
    await applications.shell('mc mirror store/documents mirrored; diff -r files mirrored');
  });

  step('restic restores its backup, and makes another', async () => {
    const script = 'restic restore latest --target old; restic backup files; restic check --read-data';
    expect(await applications.shell(script)).toMatch(/using parent snapshot[^]*no errors were found/);
    expect(await applications.shell('cd old/files; grep . *')).toBe('changed:1\nkept:1\nremoved:1\n');
  });

  step('minio-py finds its objects and versions, and the page works with old and new links', async () => {
    const { albums, cats, links } = await applications.gallery('after');
    expect(albums).toMatchObject(before.gallery.albums);
    expect(Object.keys(albums)).toHaveLength(4);
    expect(cats).toEqual(['photos/cat.jpg', 'an earlier cat']);
    expect(await (await fetch(before.gallery.links.get)).text()).toBe('at MinIO');
    await expectBrowserToWork(before.gallery.links, 'with an old link');
    await expectBrowserToWork(links, 'with a new link');
  });

  step('nobody has gained a right, and only those that the manual names are lost', async () => {
    const allowed = await allowedRequests(endpoint, node.access, minio);
    const gained = allowed.filter((line) => !before.allowed.includes(line));
    const lost = before.allowed.filter((line) => !allowed.includes(line) && !STRICTER_HERE.includes(line));
    expect({ gained, lost }).toEqual({ gained: [], lost: [] });
  });

  step('"Going back" gives MinIO what was written since, and was the last block of the page', async () => {
    const read = () => callsOf(minio.client)('GetObject', at('photos/albums/after ü+.jpg'));
    await expect(read()).rejects.toMatchObject({ name: 'NoSuchKey' });
    hostName.pointAt(new URL(minio.endpoint).hostname);
    await terminal.run(take('Going back'), node.access.accessKeyId, node.access.secretAccessKey);
    expect(await read()).toMatchObject({ Body: 'after' });
    expect(blocks.remaining).toEqual([]);
  });
});
