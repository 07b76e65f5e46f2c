// `predastore key --policy FILE` says where a policy is malformed, and which statements will not work.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from '@jest/globals';
import { policyWithScope } from '../../../../src/auth/policy/key-scope.ts';
import { readPolicyFile } from '../../../../src/tools/cli/commands/policy-file.ts';

const directory = mkdtempSync(join(tmpdir(), 'policy-file-'));
afterAll(() => rmSync(directory, { recursive: true }));

function read(text) {
  writeFileSync(join(directory, 'policy.json'), text);
  return readPolicyFile(join(directory, 'policy.json'));
}

const ALLOW = { Effect: 'Allow', Action: 's3:GetObject', Resource: '*' };
const policyWith = (more) =>
  JSON.stringify({ Version: '2012-10-17', Statement: [ALLOW, { ...ALLOW, ...more }] });

test.each([
  ['{\n  "Statement": [\n    { "Sid": "a,]" },\n  ]\n}', /policy\.json:3:21: JSON allows no trailing comma/],
  ['{\r\n  "Version": "2012-10-17",\r\n}', /policy\.json:2:26: JSON allows no trailing comma/],
  ['{\n  "Id": "a"\n  "Statement": []\n}', /^[^\n]*policy\.json:3:3: the policy is not valid JSON[^\n]*$/],
  ['{\n  "Statement": yes\n}', /^[^\n]*policy\.json: the policy is not valid JSON[^\n]*yes[^\n]*$/],
  [policyWith({ Effect: 'allow' }), /policy\.json: Statement 2: Invalid effect/],
  ['{}', /policy\.json: Missing required field Statement/],
])('%j is refused in one line', (text, message) => {
  expect(() => read(text)).toThrow(message);
});

test.each([
  [
    { Condition: { IpAddress: { 'aws:SourceIpp': '10.0.0.0/8' } } },
    'unknown condition key "aws:sourceipp", so it allows nothing',
  ],
  [{ Condition: { Equals: { 'aws:UserAgent': 'a' } }, Effect: 'Deny' }, 'operator "Equals", so it denies'],
  [{ Condition: { StringEquals: { 'aws:PrincipalOrgID': 'a' } } }, 'which Predastore does not support'],
  [{ Condition: { IpAddress: { 'aws:SourceIp': 'home' } } }, 'a value that IpAddress cannot use'],
  [{ Conditions: {} }, 'statement 2 has an unknown or malformed element'],
])('%j gets a warning', (more, warning) => {
  expect(read(policyWith(more)).warnings).toEqual([expect.stringContaining(warning)]);
});

test.each([
  ['*-logs', 2, [expect.stringContaining('*-logs also matches folders of other buckets')]],
  ['*-logs', 0, []],
  ['logs-*', 2, []],
])(
  'the policy of --bucket %s, indented by %i, gets a warning if it allows more',
  (bucket, indent, warnings) => {
    const policy = JSON.parse(policyWithScope('', { buckets: [bucket] }));
    expect(read(JSON.stringify(policy, undefined, indent)).warnings).toEqual(warnings);
  },
);

test('a correct policy is passed on unchanged and without a warning', () => {
  const text = policyWith({ Condition: { IpAddress: { 'aws:SourceIp': '10.0.0.0/8' } } });
  expect(read(text)).toEqual({ text, warnings: [] });
});
