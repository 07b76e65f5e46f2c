// `make release`: audits the checkout's commit, builds every file of a release from it into dist/release, and
// then tags it. It publishes nothing.
//
// Usage: node dist/scripts/release/release.js [--fast] [--upstream DIRECTORY] [OPTIONS OF audit.ts]
//   --fast  compresses quickly instead of well; the files are larger, and the commit is tagged all the same
//   --upstream  see check-upstream.ts; a release fails while upstream has changes that were not reviewed
//
// The commit is exported, installed and compiled in a temporary directory, and its own build-files.ts makes the
// files there. Nothing in the checkout's dist, node_modules or cargo cache can reach the release.

import { spawnSync } from 'node:child_process';
import { cpSync, rmSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { ARCHITECTURES } from '../package/architectures.ts';
import { CRATE_DIRECTORY } from '../package/components.ts';
import { fetchDebianPackages } from '../package/debian-packages.ts';
import { filesIn, run, runScript, writeChecksums, writeJson } from '../package/tools.ts';
import { audit, AUDIT_OPTIONS } from './audits.ts';
import { writeGoModule } from './go-module.ts';
import { pinnedPrograms } from './inputs.ts';
import { candidateIn, createTags, exportCommit, type Candidate } from './repository.ts';
import { requireReviewedUpstream, UPSTREAM_OPTION } from './upstream.ts';

const OUT = 'dist/release';

function buildFiles({ commit, time }: Candidate, source: string, args: readonly string[]): void {
  const env = { ...process.env, SOURCE_DATE_EPOCH: time, PREDASTORE_COMMIT: commit.slice(0, 7) };
  const step = (title: string, program: string, ...rest: string[]): void => {
    console.log(title);
    const { status } = spawnSync(program, rest, { cwd: source, env, stdio: 'inherit' });
    if (status !== 0) throw new Error(`${title} failed; see the output above. Nothing was tagged.`);
  };
  const quietly = ['--prefer-offline', '--no-audit', '--no-fund', '--loglevel=error'];
  step('installing the dependencies', 'npm', 'ci', '--include=dev', '--ignore-scripts', ...quietly);
  step('compiling', 'scripts/build/compile.sh');
  step('compiling the native cores', process.execPath, 'dist/scripts/build/build-native.js', '--release');
  step('packing', process.execPath, 'dist/scripts/release/build-files.js', ...args);
}

/** These are not pinned. Another version may produce other bytes. */
function toolVersions(): Record<string, string | undefined> {
  const programs = [
    'node',
    'npm',
    'rustc',
    'x86_64-linux-gnu-gcc',
    'aarch64-linux-gnu-gcc',
    'dpkg-deb',
    'tar',
    'gzip',
  ];
  return Object.fromEntries(
    programs.map((name) => [name, run(name, ['--version'], CRATE_DIRECTORY).split('\n')[0]]),
  );
}

await runScript('release', (work) => {
  const { values } = parseArgs({
    options: { ...AUDIT_OPTIONS, ...UPSTREAM_OPTION, fast: { type: 'boolean', default: false } },
  });
  const candidate = candidateIn('.');
  requireReviewedUpstream('.', values.upstream);
  const { version, commit, tags } = candidate;
  const tools = toolVersions();
  const inputs = resolve(values.inputs);
  // A missing input is reported before the long build.
  for (const architecture of ARCHITECTURES) {
    pinnedPrograms(architecture, inputs);
    fetchDebianPackages(architecture, inputs);
  }
  console.log('auditing');
  const audits = audit(values);

  const out = join(work, 'release');
  writeGoModule(join(out, 'go'), version);
  buildFiles(candidate, exportCommit(candidate, work), [
    '--inputs',
    inputs,
    '--out',
    out,
    ...(values.fast ? ['--fast'] : []),
  ]);
  writeJson(join(out, 'release.json'), { version, commit, tags, audits, fast: values.fast, tools });
  const names = filesIn(out);
  writeChecksums(out, names);

  rmSync(OUT, { recursive: true, force: true });
  try {
    cpSync(out, OUT, { recursive: true });
    createTags(candidate);
  } catch (error) {
    // Files without their tags must not look like a release.
    rmSync(OUT, { recursive: true, force: true });
    throw error;
  }
  console.log([`${OUT} holds SHA256SUMS and:`, ...names].join('\n  '));
  console.log(`The commit has the tags ${tags.join(' and ')}. Nothing was published.`);
});
