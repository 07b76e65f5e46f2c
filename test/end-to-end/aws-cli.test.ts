// The AWS command line against a cluster.

import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import { hasAwsClients, runAws } from '../support/aws-clients/pinned-clients.ts';
import { TEST_KEYS, TEST_REGION } from '../support/cluster.ts';
import { sharedCluster, type SharedCluster } from '../support/shared-cluster.ts';
import { CLIENT_LIMIT_MS, follow } from '../support/outside-client.ts';
import { verifiableBytes } from '../support/verifiable-bytes.ts';

(hasAwsClients ? describe : describe.skip)('the aws command line', () => {
  let cluster: SharedCluster;
  let directory: string;

  beforeAll(async () => {
    cluster = await sharedCluster();
    directory = await mkdtemp(join(tmpdir(), 'predastore-aws-'));
  }, 120_000);
  afterAll(async () => {
    await cluster.close();
    await rm(directory, { recursive: true, force: true });
  });

  const aws = (...args: string[]): Promise<string> => awsIn(TEST_REGION, ...args);

  function awsIn(region: string, ...args: string[]): Promise<string> {
    return runAws(cluster.endpoint(1), args, {
      ...TEST_KEYS,
      AWS_CA_BUNDLE: join(cluster.directory, 'certs/ca.pem'),
      AWS_DEFAULT_REGION: region,
    });
  }

  test(
    'mb, cp, ls, cp back, rm, rb',
    async () => {
      const file = join(directory, 'file.bin');
      const bytes = verifiableBytes(3_000_000);
      await writeFile(file, bytes);
      await aws('s3', 'mb', 's3://from-cli');
      await aws('s3', 'cp', file, 's3://from-cli/dir/file.bin', '--quiet');
      expect(await aws('s3', 'ls', 's3://from-cli/dir/')).toMatch(/3000000 file\.bin/);
      expect(await aws('s3', 'ls')).toMatch(/from-cli/);
      await aws('s3', 'cp', 's3://from-cli/dir/file.bin', `${file}.back`, '--quiet');
      expect((await readFile(`${file}.back`)).equals(bytes)).toBe(true);
      // With no region configured, or another one.
      for (const region of ['', 'eu-west-1']) {
        await awsIn(region, 's3', 'cp', 's3://from-cli/dir/file.bin', `${file}.${region}`, '--quiet');
        expect((await readFile(`${file}.${region}`)).equals(bytes)).toBe(true);
      }
      await aws('s3', 'rm', 's3://from-cli', '--recursive', '--quiet');
      await aws('s3', 'rb', 's3://from-cli');
      expect(await aws('s3', 'ls')).not.toMatch(/from-cli/);
    },
    CLIENT_LIMIT_MS,
  );

  test('presign: a link is valid for its object until it expires', async () => {
    const authority = join(cluster.directory, 'certs/ca.pem');
    const file = join(directory, 'note.txt');
    await writeFile(file, 'hello');
    await aws('s3', 'mb', 's3://links');
    await aws('s3', 'cp', file, 's3://links/a ü+&.txt', '--quiet');
    const link = (await aws('s3', 'presign', 's3://links/a ü+&.txt')).trim();
    expect(await follow(link, authority)).toBe('200 hello');
    expect(await follow(`${link}&tagging`, authority)).toMatch(/^403 .*SignatureDoesNotMatch/s);
    const late = (await aws('s3', 'presign', 's3://links/a ü+&.txt', '--expires-in', '1')).trim();
    await sleep(2100);
    expect(await follow(late, authority)).toMatch(/^403 .*Request has expired/s);
  }, 120_000);

  test('errors are readable', async () => {
    await expect(
      aws('s3api', 'get-object', '--bucket', 'nothing-here', '--key', 'k', '/dev/null'),
    ).rejects.toMatchObject({
      stderr: expect.stringMatching(/NoSuchBucket.*The specified bucket does not exist/s),
    });
  });
});
