// The procedures of the manual that need one machine run as they are printed, one after the other on the same
// node. Those that change its disks are in disks.test.ts.

import { existsSync, readFileSync } from 'node:fs';
import {
  CreateBucketCommand,
  DeleteObjectCommand,
  GetObjectCommand,
  HeadObjectCommand,
  PutBucketLifecycleConfigurationCommand,
} from '@aws-sdk/client-s3';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { hasAwsClients, PYTHON } from '../../support/aws-clients/pinned-clients.ts';
import { documentedCommands, documentedSections } from '../../support/documented-commands.ts';
import { isInstalled } from '../../support/outside-client.ts';
import { Deployment, WAIT_MS } from '../../support/recovery/deployment.ts';

let site: Deployment;

beforeAll(async () => {
  site = await Deployment.create();
  await site.setUp({ domains: [''], code: '1+0' });
  await site.first.s3(5).send(new CreateBucketCommand({ Bucket: 'photos' }));
}, WAIT_MS);

afterAll(() => site.close());

function follow(page: string, heading: string, blocks: number): Promise<string> {
  return site.run(site.first, documentedCommands(page, heading, blocks).join(''));
}

const commandsOf = (page: string): string => [...documentedSections(page).values()].flat().join('');

/** Runs `commands` with the variables that `predastore LOGIN` prints. */
function asClient(login: string, commands: string): Promise<string> {
  const { address, directory } = site.first;
  const setup = `cd ${directory}; export NO_PROXY=${address} no_proxy=${address}; eval "$(predastore ${login})"`;
  return site.run(site.first, `${setup}\n${commands}`);
}

(hasAwsClients ? test : test.skip)(
  'Versioning and Object Lock',
  async () => {
    expect(await asClient('env', commandsOf('versioning.md'))).toContain('"Mode": "GOVERNANCE"');
    const s3 = site.first.s3(5);
    const { Body } = await s3.send(new GetObjectCommand({ Bucket: 'records', Key: 'report' }));
    expect(await Body!.transformToString()).toBe('first\n');
    const contract = { Bucket: 'records', Key: 'contract' };
    const { VersionId } = await s3.send(new HeadObjectCommand(contract));
    const remove = (BypassGovernanceRetention: boolean) =>
      s3.send(new DeleteObjectCommand({ ...contract, VersionId, BypassGovernanceRetention }));
    await expect(remove(false)).rejects.toMatchObject({ name: 'AccessDenied' });
    await remove(true);
  },
  WAIT_MS,
);

(hasAwsClients ? test : test.skip)(
  'Share objects',
  async () => {
    const share = (heading: string, then = '') =>
      asClient('env', documentedCommands('sharing.md', heading, 1)[0] + then);
    const statusOf = (key: string) =>
      `curl -s -o /dev/null -w ' %{http_code}' --cacert "$AWS_CA_BUNDLE" "$AWS_ENDPOINT_URL/photos/${key}"`;

    expect(await share('Presigned links')).toBe('shared\n');
    expect(await share('Public buckets', statusOf('note.txt'))).toBe('published\n 403');
    expect(await share('Make a bucket private again', statusOf('public/logo.txt'))).toBe(' 403');
    expect(await share('CORS')).toMatch(/^access-control-allow-origin: https:\/\/app\.example\.org/im);
  },
  WAIT_MS,
);

const canMount =
  isInstalled('s3fs', '--version') && isInstalled('fusermount', '-V') && existsSync('/dev/fuse');

(hasAwsClients && canMount ? test : test.skip)(
  'minio-py lists what s3fs has stored',
  async () => {
    const setup = `mkdir docs; echo text > docs/page.txt; trap 'fusermount -uq mounted || true' EXIT\n`;
    const blocks = ['s3fs', 'minio-py'].flatMap((heading) => documentedCommands('clients.md', heading, 1));
    const commands = setup + blocks.join('').replace('python3', `${PYTHON} -I`);
    expect(await asClient('user add app --bucket photos', commands)).toContain("'s3fs/'");
  },
  WAIT_MS,
);

(hasAwsClients ? test : test.skip)(
  'Expire objects',
  async () => {
    const output = await asClient('env', commandsOf('lifecycle.md'));
    expect(output).toMatch(/expiry-date=.* 00:00:00 GMT.*rule-id=\\"old-logs/);
  },
  WAIT_MS,
);

test('the filters of "Expire objects" are accepted', async () => {
  const cells = [...readFileSync('docs/guide/lifecycle.md', 'utf8').matchAll(/\| `(\{.*\})`/g)];
  expect(cells).toHaveLength(5);
  const Rules = cells.map(([, filter]) => ({
    Status: 'Enabled' as const,
    Filter: JSON.parse(filter!),
    Expiration: { Days: 30 },
  }));
  const request = { Bucket: 'photos', LifecycleConfiguration: { Rules } };
  await site.first.s3(5).send(new PutBucketLifecycleConfigurationCommand(request));
});

test(
  'Start over after a trial',
  async () => {
    await follow('maintenance.md', 'Start over after a trial', 1);
    await site.first.init();
    const buckets = await site.run(site.first, 'predastore bucket add fresh >/dev/null; predastore ls');
    expect(buckets).toContain('fresh');
    expect(buckets).not.toContain('photos');
  },
  WAIT_MS,
);
