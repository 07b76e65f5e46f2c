// Runs the commands of from-go-predastore.md and spinifex.md as they are printed, under a real systemd and with
// the restrictions of Spinifex's unit. `make test-package` prepares that; otherwise these tests are skipped.

import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pipeline } from 'node:stream';
import { createServer } from 'node:tls';
import { afterAll, beforeAll, describe, expect, jest, test } from '@jest/globals';
import { acceptsConnections } from '../../../src/cluster/nats-server/port-probes.ts';
import { hasAwsClients } from '../../support/aws-clients/pinned-clients.ts';
import { GoLikeStore } from '../../support/go-like-store.ts';
import { GuideBlocks } from '../../support/guide-blocks.ts';
import { hasNatsCli, runClient } from '../../support/outside-client.ts';
import { SYSTEM_KEY } from '../../support/spinifex-files.ts';
import {
  FLUSHED_FILE,
  GO_DATA_FILE,
  HOST_ADDRESS,
  hostCertificate,
  installSpinifex,
  withIam,
} from '../../support/spinifex-host.ts';
import { SystemdContainer } from '../../support/systemd-container.ts';
import { until, untilValue } from '../../support/until.ts';

const { TEST_PACKAGES, SYSTEMD_ROOT } = process.env;
const MIGRATION = 'from-go-predastore.md';
const OPERATION = 'spinifex.md';
const TENANT = '000000000042';
const CHUNK = 'volume/chunks/chunk.00000001.bin';
const ENDPOINT = `https://${HOST_ADDRESS}:8443`;
const INSTALLATIONS = {
  '.deb': 'dpkg -i /packages/predastore.deb',
  tarball: 'tar -C /opt -xf /packages/predastore.tar.gz; /opt/predastore-*/install.sh',
  // As with the system's own Node.js and nats-server.
  'npm package':
    'cp -a /packages/npm/* /usr/; cp /packages/node /usr/bin/; cp /packages/nats-server /usr/sbin/',
};
const hasNats = TEST_PACKAGES !== undefined && hasNatsCli();

jest.setTimeout(600_000);
let work, certificate, container, blocks;

const run = (page, heading) => container.run(blocks.take(page, heading));
const unitProperty = async (name) =>
  (await container.run(`systemctl show -P ${name} spinifex-predastore`)).trim();

function s3(path, options = '') {
  const signature = `--aws-sigv4 aws:amz:ap-southeast-2:s3 -H x-amz-content-sha256:UNSIGNED-PAYLOAD`;
  const user = `${SYSTEM_KEY.accessKeyId}:${SYSTEM_KEY.secretAccessKey}`;
  return container.run(`curl -sS ${signature} --user ${user} ${options} ${ENDPOINT}/${path}`);
}

/** A stand-in for the Go version, on its port and with Spinifex's certificate. */
async function startGoVersion() {
  const store = await GoLikeStore.start();
  store.put('predastore', CHUNK, 'a chunk');
  store.put('predastore', 'deleted', 'before the switch');
  store.put('northstar', 'zone', 'a zone');
  store.put('photos', 'cat', 'of a tenant');
  store.owners.set('photos', TENANT);
  const server = createServer(certificate, (client) =>
    pipeline(client, connect(Number(new URL(store.url).port), '127.0.0.1'), client, () => client.destroy()),
  ).listen(8443);
  await once(server, 'listening');
  return { store, stop: () => Promise.all([store.stop(), once(server.close(), 'close')]) };
}

async function copyTheData() {
  const { store, stop } = await startGoVersion();
  try {
    await container.run(blocks.takeAll(MIGRATION, 'Copy the data'));
    store.put('predastore', 'late', 'after the first import');
    store.buckets.get('predastore').delete('deleted');
    await run(MIGRATION, 'Switch over');
    // The last import must not begin while a writer is still stopping.
    await container.run(`test -e ${FLUSHED_FILE}`);
    await run(MIGRATION, 'Switch over');
  } finally {
    await stop();
  }
}

/** The AWS CLI and the `nats` command are the host's, so these commands run there. */
function onHost(commands) {
  const inRoot = (path) => join(container.root, 'etc/spinifex', path);
  const script = `nats() { command nats "$@" $([ "$1" != sub ] || echo --wait 1s) 2>&1 </dev/null; }\n${commands}`;
  return runClient(ENDPOINT, ['bash', '-ec', script.replaceAll('/etc/spinifex', inRoot('.'))], {
    HOME: work,
    PREDASTORE_CONFIG: inRoot('predastore/predastore.toml'),
    AWS_ACCESS_KEY_ID: SYSTEM_KEY.accessKeyId,
    AWS_SECRET_ACCESS_KEY: SYSTEM_KEY.secretAccessKey,
    AWS_DEFAULT_REGION: 'ap-southeast-2',
    AWS_CA_BUNDLE: inRoot('ca.pem'),
    AWS_ENDPOINT_URL: ENDPOINT,
  });
}

function testOperation() {
  test('the extra file takes effect', async () => {
    await run(OPERATION, '');
    await run(OPERATION, 'Settings');

    expect(await acceptsConnections('127.0.0.1', 8081)).toBe(true);
  });

  test('the variables in the drop-in take effect', async () => {
    await run(OPERATION, "Requests on Spinifex's NATS system");
    await container.run(blocks.takeAll(OPERATION, 'Faster guest disks'));

    expect(await container.run('predastore bucket fast-reads predastore')).toContain('chunk.*.bin');
    await untilValue(
      () => container.run('predastore status --json'),
      (status) => /"shared_nats_up": *true/.test(status),
    );
    expect(await s3(`predastore/${CHUNK}`)).toBe('a chunk');
  });

  (hasNats && hasAwsClients ? test : test.skip)('a component removes an account over NATS', async () => {
    const trial = blocks.take(OPERATION, "Requests on Spinifex's NATS system");
    expect(await onHost(trial)).toMatch(/"ID":"000000000000".*predastore.*Subscribing/s);
    const login = trial.match(/^export .*\n/gm).join('');
    const create = '{"Bucket":"records","ObjectLockEnabledForBucket":true}';
    await onHost(`${login}nats req s3.createbucket '${create}' -H X-Account-ID:${TENANT}`);
    const version = await onHost(`aws s3api put-object --bucket records --key ledger.csv \\
      --object-lock-legal-hold-status ON --query VersionId --output text`);
    await withIam(certificate, (iam) => iam.account(TENANT, 'TERMINATING'));
    const removal = login + blocks.take(OPERATION, 'Over NATS');
    expect(await onHost(removal)).toMatch(/"Name":"records".*BucketNotEmpty/s);
    expect(await onHost(removal.replace(/ -H X-Principal-ARN:[^"]*/, ''))).toMatch(
      /AccessDenied.*AccessDenied/s,
    );

    await onHost(blocks.take(OPERATION, 'Removing an account').replace('VERSION', version.trim()));
    await onHost(removal);

    expect(await s3('records')).toContain('NoSuchBucket');
    expect(blocks.remaining).toEqual([`${MIGRATION}: Rollback [1]`]);
  });
}

(TEST_PACKAGES === undefined ? describe.skip : describe)('Spinifex (needs `make test-package`)', () => {
  beforeAll(() => {
    work = mkdtempSync(join(tmpdir(), 'predastore-spinifex-'));
    certificate = hostCertificate();
  });
  afterAll(() => rmSync(work, { recursive: true }));

  describe.each(Object.entries(INSTALLATIONS))('with the %s', (name, installation) => {
    beforeAll(async () => {
      blocks = new GuideBlocks(import.meta.url);
      container = await SystemdContainer.boot(SYSTEMD_ROOT, join(work, 'root'), [
        `${TEST_PACKAGES}:/packages`,
      ]);
      execFileSync('ip', ['link', 'set', 'lo', 'up']);
      execFileSync('ip', ['address', 'replace', HOST_ADDRESS, 'dev', 'lo']);
      await installSpinifex(container, certificate);
      await withIam(certificate, (iam) => iam.account(TENANT));
      await container.run(installation);
    });
    afterAll(() => container?.close());

    test("the node serves the copied objects from Spinifex's unit", async () => {
      await copyTheData();

      await container.run(blocks.takeAll(MIGRATION, 'Switch over'));

      expect(await s3(`predastore/${CHUNK}`)).toBe('a chunk');
      expect(await s3('predastore/late')).toBe('after the first import');
      expect(await s3('predastore/deleted')).toContain('NoSuchKey');
      expect(await s3('photos/cat')).toBe('of a tenant');
      expect(await unitProperty('NRestarts')).toBe('0');
      const pid = await unitProperty('MainPID');
      expect(await container.run(`cat /proc/${pid}/cmdline`)).toContain('s3d');
      const rules = await container.run('nft list ruleset');
      expect(rules).toContain('tcp dport { 4222, 4248, 7660, 8474, 8660, 9660 }');
      expect(rules).not.toContain('19660');
    });

    test.each([
      'systemctl restart spinifex-predastore',
      'systemctl restart spinifex.target',
      'kill -9 $(systemctl show -P MainPID spinifex-predastore)',
    ])('"%s" refuses no connection', async (command) => {
      const [before, refusals] = [await unitProperty('MainPID'), []];
      let isBack = false;
      const probing = until(async () => {
        if (!(await acceptsConnections('127.0.0.1', 8443))) refusals.push(Date.now());
        return isBack;
      }, 120_000);

      await container.run(command);
      await until(async () => ![before, '0'].includes(await unitProperty('MainPID')));
      expect(await s3(`predastore/${CHUNK}`)).toBe('a chunk');
      isBack = true;

      await probing;
      expect(refusals).toEqual([]);
    });

    // From here on, the packages do not differ.
    if (name === '.deb') testOperation();

    test('the rollback stops the node cleanly, and the Go version finds its data', async () => {
      await run(MIGRATION, 'Rollback');

      await untilValue(
        async () => container.run(`cat /proc/${await unitProperty('MainPID')}/comm`),
        (program) => program === 'sleep\n',
      );
      const journal = await container.run('journalctl -u spinifex-predastore');
      const plannedCrash = /code=killed, status=9.*?Scheduled restart job/s;
      expect(journal.replace(plannedCrash, '')).not.toMatch(/Failed with result|Killing/);
      expect(await container.run(`cat ${GO_DATA_FILE}`)).toBe('of the Go version');
    });
  });
});
