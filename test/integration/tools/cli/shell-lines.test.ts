// What `predastore env` and `dev` print makes `aws` use the cluster, in every shell that is here and with every version of aws.

import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, test } from '@jest/globals';
import { clusterNamed } from '../../../../src/tools/cli/commands/clusters.ts';
import { awsLines, awsSetupLines, exportLine } from '../../../../src/tools/cli/commands/shell-lines.ts';
import { isInstalled } from '../../../support/outside-client.ts';

const ENDPOINT = 'https://127.11.12.1:8443';
const folder = mkdtempSync(join(tmpdir(), 'shell lines '));
afterAll(() => rmSync(folder, { recursive: true }));
// Stands in for the command, and says what it was told.
writeFileSync(
  join(folder, 'aws'),
  '#!/bin/sh\necho "$AWS_ENDPOINT_URL ${AWS_SESSION_TOKEN-none}"\nprintf "%s|" "$@"\n',
  { mode: 0o755 },
);
const lines = awsLines(clusterNamed('3node')).join('\n');

const SHELLS = ['sh', 'bash --norc', 'bash --norc --posix', 'zsh -f', 'busybox sh', 'mksh'].map((shell) =>
  shell.split(' '),
);
const installed = SHELLS.filter(([name = '', ...options]) => isInstalled(name, ...options, '-c', ':'));

describe.each(installed.map((words) => ({ shell: words.join(' '), words })))('$shell', ({ words }) => {
  const [name = '', ...options] = words;
  function run(script: string, variables: Record<string, string> = {}): string {
    const env = {
      PATH: `${folder}:${process.env['PATH']}`,
      HOME: folder,
      AWS_SESSION_TOKEN: 'of another account',
      ...variables,
    };
    return execFileSync(name, [...options, '-c', script], { env, encoding: 'utf8', stdio: 'pipe' });
  }

  test.each([
    ['read at once', 'eval "$TEXT"'],
    ['made one line of by a missing quote', 'eval $(printf "%s" "$TEXT")'],
    ['read where aws is an alias', 'alias aws=\'aws --profile other\'\neval "$TEXT"'],
  ])('%s', (_name, reading) => {
    const said = run(`set -e\n${reading}\naws s3 ls "s3://a b"`, { TEXT: lines });
    expect(said).toBe(`${ENDPOINT} none\n--endpoint-url|${ENDPOINT}|s3|ls|s3://a b|`);
  });

  test('aws does not run without an endpoint', () => {
    expect(() => run('eval "$TEXT"\nunset AWS_ENDPOINT_URL\naws s3 ls', { TEXT: lines })).toThrow(
      /AWS_ENDPOINT_URL/,
    );
  });

  test.each([
    ['/our ca.pem', 'unset'],
    ['/company.pem', '/company.pem'],
  ])('for an endpoint with another CA, AWS_CA_BUNDLE=%s becomes %s', (before, after) => {
    const TEXT = awsSetupLines({ AWS_ENDPOINT_URL: ENDPOINT }, '/our ca.pem').join('\n');
    const script = 'set -eu\neval $(printf "%s" "$TEXT")\nprintf %s "${AWS_CA_BUNDLE-unset}"';
    expect(run(script, { TEXT, AWS_CA_BUNDLE: before })).toBe(after);
  });

  test('a value is passed on unchanged', () => {
    const value = `/a b/$(touch x)'"\\\`$HOME\``;
    expect(run(`eval "$TEXT"\nprintf %s "$VALUE"`, { TEXT: exportLine('VALUE', value) })).toBe(value);
  });
});
