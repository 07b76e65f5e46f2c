import { execFileSync, spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from '@jest/globals';
import { portabilityProblems, unmetRequirements } from '../../../scripts/package/portability.ts';

const needing = (library, ...versions) =>
  [
    ` 0x0000000000000001 (NEEDED)             Shared library: [${library}]`,
    ...versions.map((name) => `  0x0010:   Name: ${name}  Flags: none  Version: 3`),
  ].join('\n');

test.each([
  [needing('libc.so.6', 'GLIBC_2.2.5', 'GLIBC_2.4', 'GLIBC_2.35'), []],
  [needing('libc.so.6', 'GLIBC_2.36', 'GLIBC_ABI_DT_RELR'), ['GLIBC_2.36', 'GLIBC_ABI_DT_RELR']],
  [needing('libstdc++.so.6', 'GLIBCXX_3.4.30', 'GLIBCXX_3.4.31', 'CXXABI_1.3.9'), ['GLIBCXX_3.4.31']],
  [needing('libc.musl-x86_64.so.1'), ['libc.musl-x86_64.so.1']],
])('a requirement that Ubuntu 22.04 does not meet is named (%#)', (dump, expected) => {
  expect(unmetRequirements(dump)).toEqual(expected);
});

const COMPILER = process.env['CC'] ?? 'cc';
const hasTools = [COMPILER, 'readelf'].every((tool) => spawnSync(tool, ['--version']).status === 0);

(hasTools ? test : test.skip)('a real binary is found whatever its name, with what it needs', () => {
  const folder = mkdtempSync(join(tmpdir(), 'portability-'));
  try {
    writeFileSync(join(folder, 'new.c'), 'int recent(void) { return 1; }');
    writeFileSync(join(folder, 'new.map'), 'GLIBC_2.99 { recent; };');
    writeFileSync(join(folder, 'user.c'), 'int recent(void); int use(void) { return recent(); }');
    const compile = (...args) =>
      execFileSync(COMPILER, ['-shared', '-fPIC', '-nostdlib', ...args], { cwd: folder });
    compile('new.c', '-Wl,--version-script=new.map', '-o', 'libnew.so');
    compile('user.c', '-L.', '-lnew', '-o', 'user.txt');
    expect(portabilityProblems(folder)).toEqual(['user.txt needs libnew.so', 'user.txt needs GLIBC_2.99']);
  } finally {
    rmSync(folder, { recursive: true });
  }
});
