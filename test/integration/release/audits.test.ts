// An audit passes only with a report, and a waiver never hides a vulnerability.

import { expect, jest, test } from '@jest/globals';
import { cargoFindings, goFindings, npmFindings } from '../../../scripts/release/audit-reports.ts';
import { runAudits } from '../../../scripts/release/audits.ts';

const clean = () => ({ vulnerabilities: [], advisoriesOf: '2026-01-02' });
const vulnerable = () => ({ vulnerabilities: ['GO-1'] });
const offline = () => {
  throw new Error('no network');
};
const scans = (...go) => ({ npm: [clean], rust: [clean], go });
jest.spyOn(console, 'error').mockImplementation(() => undefined);

test('an audit that cannot run fails unless it is waived by its own name', () => {
  const partly = scans(clean, offline);
  expect(() => runAudits(partly, [])).toThrow(/go: the audit could not run \(no network\).*--waive go/);
  expect(() => runAudits(partly, ['npm,rust'])).toThrow('--waive go');
  expect(() => runAudits(partly, ['all'])).toThrow('there is no audit "all"');
  const passed = { result: 'passed', advisories_of: '2026-01-02' };
  expect(runAudits(partly, ['npm,go'])).toEqual({ npm: passed, rust: passed, go: { result: 'waived' } });
});

test('a vulnerability fails a waived audit, also if its other scan cannot run', () => {
  expect(() => runAudits(scans(offline, vulnerable), ['go'])).toThrow('go: GO-1');
});

test.each(['', 'null', 'Bad Gateway', '{}', '{"error":{"code":"ENOTFOUND"}}'])(
  '%j is no report',
  (output) => {
    expect([npmFindings(output, []), cargoFindings(output), goFindings(output, 0)]).toEqual([
      undefined,
      undefined,
      undefined,
    ]);
  },
);

test('npm counts severe advisories of the packages that a release includes', () => {
  const entry = (name, severity) => ({
    nodes: [`node_modules/${name}`],
    via: ['other', { name, severity, title: 'Flaw', url: 'link' }],
  });
  const vulnerabilities = { a: entry('a', 'high'), b: entry('b', 'low'), tool: entry('tool', 'critical') };
  const output = JSON.stringify({ auditReportVersion: 2, vulnerabilities });
  expect(npmFindings(output, ['node_modules/a', 'node_modules/b'])).toEqual({
    vulnerabilities: ['a: Flaw (link)'],
  });
});

test('cargo reports its findings, and an empty database proves nothing', () => {
  const list = [{ advisory: { id: 'RUSTSEC-1', title: 'Flaw' }, package: { name: 'a', version: '1.0.0' } }];
  const output = (count) =>
    JSON.stringify({ database: { 'advisory-count': count }, vulnerabilities: { list } });
  expect(cargoFindings(output(5))).toEqual({ vulnerabilities: ['a 1.0.0: Flaw (RUSTSEC-1)'] });
  expect(cargoFindings(output(0))).toBeUndefined();
});

test('govulncheck counts the functions that can be called, and a failed scan never passes', () => {
  const finding = (osv, frame) => ({
    finding: { osv, fixed_version: 'v2', trace: [{ version: 'v1', ...frame }] },
  });
  const output = [
    { config: { db_last_modified: 'today' } },
    finding('GO-1', { module: 'a' }),
    finding('GO-2', { module: 'a', function: 'Read' }),
    finding('GO-3', { module: 'stdlib', function: 'Read' }),
  ]
    .map((message) => `${JSON.stringify(message, null, 2)}\n`)
    .join('');
  expect(goFindings(output, 0, ['stdlib'])).toEqual({
    vulnerabilities: ['a v1: GO-2, fixed in v2'],
    advisoriesOf: 'today',
  });
  expect(goFindings(output, 0).vulnerabilities).toHaveLength(2);
  expect(goFindings(output, 1, ['stdlib', 'a'])).toBeUndefined();
  expect(goFindings(`${output}{\n  "fin`, 1).vulnerabilities).toHaveLength(2);
  expect(goFindings(output.replace('today', '0001-01-01T00:00:00Z'), 0)).toBeUndefined();
});
