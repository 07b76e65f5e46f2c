// Looks for known vulnerabilities in the npm packages, the crates and the Go modules that a release includes.
//
// Invariants:
//   A1. An audit passes only with a report from its tool. An exit status alone proves nothing.
//   A2. A waiver excuses an audit that could not run. It never excuses a vulnerability that was found.

import { spawnSync } from 'node:child_process';
import { resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { messageOf } from '../../src/base/core/errors.ts';
import { hostArchitecture } from '../package/architectures.ts';
import { bundledPackages, CRATE_DIRECTORY, productionPackages } from '../package/components.ts';
import { INPUTS_DIRECTORY, OUTPUT_BYTES_MAX, run } from '../package/tools.ts';
import { GO_MODULE_DIRECTORY } from './address.ts';
import { pinnedNatsServer } from './inputs.ts';
import { newerPatches } from './newer-patches.ts';
import { cargoFindings, goFindings, npmFindings, type Findings } from './audit-reports.ts';

const AUDITS = ['npm', 'rust', 'go'] as const;
type AuditName = (typeof AUDITS)[number];
const TIMEOUT_MS = 600_000;

export const AUDIT_OPTIONS = {
  waive: { type: 'string', multiple: true },
  'rust-advisories': { type: 'string' },
  'go-advisories': { type: 'string' },
  inputs: { type: 'string', default: INPUTS_DIRECTORY },
} as const;

export interface AuditFlags {
  readonly waive?: readonly string[];
  readonly 'rust-advisories'?: string;
  readonly 'go-advisories'?: string;
  readonly inputs: string;
}

/** A scan throws if it cannot run. */
export type Scans = Readonly<Record<AuditName, readonly (() => Findings)[]>>;

/** What a release records of an audit. */
export interface AuditRecord {
  readonly result: 'passed' | 'waived';
  /** The last change of the advisories, if the tool reports it. */
  readonly advisories_of?: string | undefined;
}

export function audit(flags: AuditFlags): Record<string, AuditRecord> {
  for (const notice of newerPatches()) console.error(`Warning: ${notice}`);
  return runAudits(scansOf(flags), flags.waive ?? []);
}

/** Runs every scan, and then throws with all failures. */
export function runAudits(scans: Scans, waivers: readonly string[]): Record<string, AuditRecord> {
  const waived = waivers.flatMap((list) => list.split(','));
  const unknown = waived.find((name) => !AUDITS.some((known) => known === name));
  if (unknown !== undefined)
    throw new Error(`there is no audit "${unknown}". --waive takes ${AUDITS.join(', ')}.`);
  const failures: string[] = [];
  const records = AUDITS.map((name) => {
    const { reports, errors } = attempt(scans[name]);
    const found = reports.flatMap((report) => report.vulnerabilities);
    failures.push(...found.map((vulnerability) => `${name}: ${vulnerability}`));
    if (errors.length === 0)
      return [name, { result: 'passed', advisories_of: reports[0]?.advisoriesOf }] as const;
    const notRun = `${name}: the audit could not run (${[...new Set(errors)].join('; ')})`;
    if (waived.includes(name)) console.error(`Warning: ${notRun}, and is waived.`);
    else failures.push(`${notRun}. Correct that, or pass --waive ${name}.`);
    return [name, { result: 'waived' }] as const;
  });
  if (failures.length > 0) throw new Error(['the audit failed:', ...failures].join('\n  '));
  return Object.fromEntries<AuditRecord>(records);
}

function attempt(scans: Scans[AuditName]): { reports: Findings[]; errors: string[] } {
  const reports: Findings[] = [];
  const errors: string[] = [];
  for (const scan of scans) {
    try {
      reports.push(scan());
    } catch (error) {
      errors.push(messageOf(error));
    }
  }
  return { reports, errors };
}

function scansOf(flags: AuditFlags): Scans {
  const { 'rust-advisories': rust, 'go-advisories': go } = flags;
  const govulncheck = [
    'govulncheck',
    '-format=json',
    ...(go === undefined ? [] : [`-db=${pathToFileURL(go).href}`]),
  ];
  const npm = (): Findings => {
    const shipped = [...productionPackages(), ...bundledPackages()].map(({ directory }) => directory);
    // Development dependencies are included, because the bundles hold some of them.
    const command = ['npm', 'audit', '--json', '--package-lock-only', '--include=dev', '--offline=false'];
    return scanWith(command, '.', (output) => npmFindings(output, shipped));
  };
  return {
    npm: [npm],
    rust: [() => scanCrates(rust)],
    go: [
      // A program that uses the client brings its own standard library.
      () =>
        scanWith([...govulncheck, './...'], GO_MODULE_DIRECTORY, (output, status) =>
          goFindings(output, status, ['stdlib']),
        ),
      () =>
        scanWith(
          [...govulncheck, '-mode=binary', pinnedNatsServer(hostArchitecture(), flags.inputs)],
          '.',
          goFindings,
        ),
    ],
  };
}

function scanCrates(clone: string | undefined): Findings {
  const command = ['cargo', 'audit', '--json'];
  if (clone === undefined) return scanWith(command, CRATE_DIRECTORY, cargoFindings);
  // The tool reports the age only of a database that it has fetched.
  const advisoriesOf = run('git', ['-C', clone, 'log', '-1', '--no-show-signature', '--format=%cI']).trim();
  return {
    ...scanWith([...command, '--no-fetch', '--db', resolve(clone)], CRATE_DIRECTORY, cargoFindings),
    advisoriesOf,
  };
}

function scanWith(
  [program = '', ...args]: readonly string[],
  cwd: string,
  read: (output: string, status: number) => Findings | undefined,
): Findings {
  const options = { cwd, encoding: 'utf8', maxBuffer: OUTPUT_BYTES_MAX, timeout: TIMEOUT_MS } as const;
  const { stdout, stderr, status, error } = spawnSync(program, args, options);
  if (error !== undefined) throw new Error(`${program} is not installed, or did not end: ${error.message}`);
  const findings = status === null ? undefined : read(stdout, status);
  if (findings !== undefined) return findings;
  const [reason = ''] = stderr.trim().split('\n');
  throw new Error(`${program} gave no report: ${reason || `exit status ${String(status)}`}`);
}
