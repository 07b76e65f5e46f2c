// The remedies of `doctor` that name a program of the operating system. A test must not change its machine,
// so each program is a shell script that accepts only the documented usage and works on a temporary directory.

import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { afterAll, expect, test } from '@jest/globals';
import { systemFiles } from '../../../../src/base/platform/files.ts';
import { systemRandom } from '../../../../src/base/platform/random.ts';
import { checkSynchronization } from '../../../../src/cluster/doctor/production.ts';
import { findingsOf } from '../../../../src/cluster/health/findings.ts';
import { serviceFaultsOf } from '../../../../src/cluster/health/shard-state.ts';
import { checkFsync } from '../../../../src/cluster/doctor/fsync-latency.ts';
import { checkDescriptors, checkUdpBuffers } from '../../../../src/cluster/doctor/kernel-limits.ts';
import { doctorLines } from '../../../../src/tools/cli/commands/doctor.ts';
import { followRemedy, type Terminal } from '../../../support/remedies.ts';

const root = mkdtempSync(join(tmpdir(), 'predastore-system-'));
afterAll(() => rmSync(root, { recursive: true }));

function write(name: string, text: string): void {
  mkdirSync(dirname(join(root, name)), { recursive: true });
  writeFileSync(join(root, name), text, { mode: 0o755 });
}

/** A shell that finds no program other than this one. */
function terminalWith(program: string, script: string): Terminal {
  write(`bin/${program}`, `#!/bin/bash\nset -eu\ncd ${root}\n${script}\n`);
  return {
    run: async (command) => {
      const options = { env: { PATH: join(root, 'bin') }, encoding: 'utf8' } as const;
      const line = `enable -n ulimit; ${command.at(-1)}`;
      const { status, stdout, stderr } = spawnSync('/bin/bash', ['--norc', '-c', line], options);
      return { code: status, stdout, stderr };
    },
  };
}

const printed = (check) => async () => doctorLines([await check()].flat()).join('\n');

test('a clock that is not synchronized', async () => {
  const terminal = terminalWith(
    'timedatectl',
    `case "$*" in
       'set-ntp true') : > ntp ;;
       show*) [ -e ntp ] && echo yes || echo no ;;
       *) exit 1 ;;
     esac`,
  );
  const report = printed(() => checkSynchronization(join(root, 'bin/timedatectl')));
  await followRemedy(terminal, report, 'timedatectl set-ntp', ({ run }) => run('timedatectl'));
  expect(await report()).toMatch(/^ok/);
});

test('small UDP buffers', async () => {
  for (const name of ['rmem_max', 'wmem_max', 'rmem_default']) write(`sys/net/core/${name}`, '212992\n');
  const terminal = terminalWith(
    'sysctl',
    '[ "$1" = -w ]; shift; for one; do name=${one%=*}; echo "${one#*=}" > "sys/${name//.//}"; done',
  );
  const report = printed(() => checkUdpBuffers(false, root));
  await followRemedy(terminal, report, 'sysctl -w', ({ run }) => run('sysctl'));
  expect(await report()).toMatch(/^ok/);
});

test('a low limit of open files', async () => {
  write('1/limits', 'Max open files 1024 1024 files\n');
  write('1/fd/0', '');
  const terminal = terminalWith('ulimit', '[ "$1" = -n ]; echo "Max open files $2 $2 files" > 1/limits');
  const report = printed(() => checkDescriptors(1, root));
  await followRemedy(terminal, report, 'ulimit -n', ({ run }) => run('ulimit'));
  expect(await report()).toMatch(/^ok/);
});

test('a node that is not ready has its log under the name of the packaged unit', async () => {
  const terminal = terminalWith('journalctl', `[ "$1" = -u ]; echo "${resolve('config')}/$2.service"`);
  let status = { ready: false, not_ready: 'it is starting' };
  const report = async () => findingsOf(serviceFaultsOf({ id: 1, status }))[0]?.remedy ?? '';
  await followRemedy(terminal, report, 'journalctl -u', async ({ run }) => {
    const unit = readFileSync((await run('journalctl')).trim(), 'utf8');
    expect(unit).toMatch(/^ExecStart=.*s3d/m);
    expect(unit).not.toMatch(/^Standard(Output|Error)=(?!journal)/m);
    status = { ...status, ready: true };
  });
});

test('a disk that returns errors', async () => {
  const device = join(root, 'device');
  write('device', 'ATA Error Count: 7');
  const terminal = terminalWith('smartctl', '[ "$1" = -a ]; echo "$(< "$2")"');
  const failing = { open: () => Promise.reject(Object.assign(new Error('i/o error'), { code: 'EIO' })) };
  const runtime = { clock: { monotonicMs: () => 0 }, random: systemRandom };
  const report = printed(() =>
    checkFsync(root, { ...runtime, files: existsSync(device) ? failing : systemFiles }),
  );
  await followRemedy(terminal, report, 'smartctl -a', async ({ run }) => {
    expect(await run('smartctl', { values: { DEVICE: device } })).toContain('Error Count');
    rmSync(device);
  });
  expect(await report()).toMatch(/^ok/);
});
