// Tests and their shells get the pinned AWS CLI, and it always has the endpoint of the test.

import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { promisify } from 'node:util';
import { describe, expect, jest, test } from '@jest/globals';
import { hasAwsClients, runAws } from '../../support/aws-clients/pinned-clients.ts';

jest.setTimeout(120_000);

const shell = (script) => promisify(execFile)('sh', ['-c', script]);

(hasAwsClients ? describe : describe.skip)('aws', () => {
  test('is the pinned version in a shell', async () => {
    const [, version] = /^awscli==(.+)$/m.exec(
      readFileSync('test/support/aws-clients/requirements.txt', 'utf8'),
    );
    expect((await shell('aws --version')).stdout).toContain(`aws-cli/${version} `);
  });

  test('does not start without an endpoint', async () => {
    await expect(shell('unset AWS_ENDPOINT_URL; aws --version')).rejects.toThrow('the server of the test');
  });

  test('gets the endpoint as an option, which no variable overrides', async () => {
    const paths = [];
    const server = createServer((request, response) => {
      paths.push(request.url);
      response.end();
    });
    await once(server.listen(0, '127.0.0.1'), 'listening');
    const origin = `http://127.0.0.1:${server.address().port}`;
    try {
      await runAws(`${origin}/option`, ['s3api', 'head-bucket', '--bucket', 'photos', '--no-sign-request'], {
        AWS_ENDPOINT_URL_S3: `${origin}/variable`,
      });
      expect(paths).toEqual(['/option/photos']);
    } finally {
      server.close();
    }
  });
});
