// Every command of the README runs as typed, against real nodes and `nats`. Only what a reader must
// replace is replaced: addresses and paths. Some commands are run by other tests, and a
// command that no test runs fails the first test here.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from '@jest/globals';
import { predastoreVersion } from '../../../src/base/platform/version.ts';
import { natsServerPath } from '../../support/cluster.ts';
import { documentedCommands, documentedSections } from '../../support/documented-commands.ts';
import { Machines } from '../../support/machines.ts';
import { hasNatsCli, isInstalled } from '../../support/outside-client.ts';
import { Deployment, WAIT_MS } from '../../support/recovery/deployment.ts';
import { until } from '../../support/until.ts';

const README = readFileSync('README.md', 'utf8');
const SECTIONS = documentedSections('../../README.md');
const IN_A_CLONE = 'From a clone';
const ON_A_MACHINE = 'Install';
const IN_A_CONTAINER = 'In a container';

/** Commands that need more than these tests have, each with the file that runs it and the text that does. */
const RUN_ELSEWHERE: Record<string, [file: string, text: string]> = {
  'make test': ['.ci/run', 'PATH="$bare" make test\n'],
  'make package': ['Makefile', 'test-package: $(if $(RELEASE),,package)'],
  [`dpkg -i dist/packages/predastore_${predastoreVersion()}-1_amd64.deb`]: [
    'scripts/test/test-package.sh',
    "'^dpkg -i '",
  ],
};

/** One command for each element, without its comment. */
function commandsOf(heading: string): string[] {
  const lines = (SECTIONS.get(heading) ?? [])
    .join('')
    .replaceAll(/\\\n\s*/g, '')
    .split('\n');
  return lines.map((line) => line.replace(/\s+# .*/, '')).filter((line) => line !== '');
}

const runHere = (heading: string): string[] => commandsOf(heading).filter((line) => !(line in RUN_ELSEWHERE));

test('a test runs every command of the README', () => {
  expect(new Set(README.match(/^ *```.+/gm))).toEqual(new Set(['```sh', '```text']));
  expect(new Set(SECTIONS.keys())).toEqual(new Set([IN_A_CLONE, ON_A_MACHINE, IN_A_CONTAINER]));
  // `make test-image` makes the image, and runs this block in host/image.test.ts.
  const [start] = documentedCommands('containers.md', 'Start a store', 3);
  expect(SECTIONS.get(IN_A_CONTAINER)).toEqual([`make image CONTAINER_ENGINE=docker\n${start}`]);

  for (const [command, [file, text]] of Object.entries(RUN_ELSEWHERE)) {
    expect([...SECTIONS.keys()].flatMap(commandsOf)).toContain(command);
    expect(readFileSync(file, 'utf8')).toContain(text);
  }
});

// `make dev` has fixed addresses, so it gets its own network. Its processes end with the namespace.
const UNSHARE = ['--map-root-user', '--net', '--pid', '--fork', '--kill-child', '--mount-proc'];
const canRunClone = isInstalled('unshare', ...UNSHARE, 'ip', 'link');
const hasNats = hasNatsCli();
const DONE = 'the last command has ended';

function scriptOfClone(directory: string): string {
  const [dev, ...others] = runHere(IN_A_CLONE).filter((line) => hasNats || !line.startsWith('nats '));
  const secondTerminal = others.join('\n').replaceAll(' /tmp/', ` ${directory}/`);
  return `ip link set lo up
    # Another build would replace the programs that other tests are running.
    make() { command make -o build "$@"; }
    # An eval succeeds even if the command in it has failed.
    predastore() { command predastore "$@" || { echo "FAILED: predastore $*" >&2; return 1; }; }
    ${dev} > ${directory}/dev.log 2>&1 &
    until grep -q 'Ctrl-C stops' ${directory}/dev.log; do
      kill -0 $! || { cat ${directory}/dev.log; exit 1; }
      sleep 0.5
    done
    ${secondTerminal}
    echo '${DONE}'
    wait`;
}

(canRunClone ? test : test.skip)(
  'the commands for a clone',
  async () => {
    const directory = mkdtempSync(join(tmpdir(), 'predastore-readme-'));
    const env = {
      ...process.env,
      ...{ NO_PROXY: '127.11.12.1', no_proxy: '127.11.12.1', MAKEFLAGS: '' },
      ...{ PREDA_DIR: join(directory, 'cluster'), NATS_SERVER_BIN: await natsServerPath() },
    };
    const shell = spawn('unshare', [...UNSHARE, 'bash', '-ec', scriptOfClone(directory)], {
      env,
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    const closed = once(shell, 'close');
    let output = '';
    for (const stream of [shell.stdout, shell.stderr]) stream.on('data', (chunk) => (output += chunk));
    try {
      await until(() => output.includes(DONE) || shell.exitCode !== null, 2 * WAIT_MS);
      expect(output).toContain(DONE);
      expect(output).not.toMatch(/FAILED|Error-Code/);
      expect(output).toMatch(/^hello$/m);
      if (hasNats) expect(output).toContain('"Body":"aGk="');
    } finally {
      shell.kill('SIGKILL');
      await closed;
      rmSync(directory, { recursive: true, force: true, maxRetries: 5 });
    }
  },
  3 * WAIT_MS,
);

test(
  'the commands for an installed machine',
  async () => {
    const machines = await Machines.create();
    const site = new Deployment(machines);
    const [init, ...rest] = runHere(ON_A_MACHINE);
    try {
      const machine = machines.add();
      await site.run(machine, `${init} ${machine.setupFlags.join(' ')}`);
      site.members.push(machine);
      const output = await site.run(machine, rest.join('\n'));
      expect(output).toContain('no admin rights');
    } finally {
      await site.close();
    }
  },
  3 * WAIT_MS,
);
