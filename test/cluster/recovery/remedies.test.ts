// The commands that `status` and `doctor` print work as they are printed. The tests of each group share their
// nodes. Messages whose state another test reaches anyway are followed there.

import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { cp, mkdir, readFile, rename, rm, symlink, writeFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { CreateBucketCommand, ListBucketsCommand, PutObjectCommand } from '@aws-sdk/client-s3';
import { afterAll, beforeAll, describe, expect, jest, test } from '@jest/globals';
import { METADATA_STREAM, VERSION_SUBJECT } from '../../../src/metadata/subjects.ts';
import { StreamClient } from '../../../src/net/bus/jetstream/stream-client.ts';
import { clusterAccess } from '../../../src/tools/cli/commands/cluster-access.ts';
import { nodeBusOf, TestCluster } from '../../support/cluster.ts';
import { Machines, type Machine } from '../../support/machines.ts';
import { followRemedy, systemctlOf, terminalOf } from '../../support/remedies.ts';
import { until, untilValue } from '../../support/until.ts';

jest.setTimeout(400_000);

const Bucket = 'bucket';
const testAsRoot = process.getuid?.() === 0 ? test : test.skip;
/** With this limit in MiB per second, the objects of `fill` keep a re-encoding busy while the test interrupts it. */
const SLOW = ['--limit', '1'];
const WAIT = ['status', '--wait', '--timeout', '2m'];

async function fill(s3): Promise<void> {
  await s3.send(new CreateBucketCommand({ Bucket }));
  for (let at = 0; at < 48; at += 1)
    await s3.send(new PutObjectCommand({ Bucket, Key: String(at), Body: randomBytes(1 << 20) }));
}

describe('on machines of init and join', () => {
  let machines: Machines, first: Machine, second: Machine;
  let file: string, original: string, disk: string;

  async function restartWith(lines: string): Promise<void> {
    await first.stop();
    await writeFile(file, `${original}\n${lines}\n`);
    await first.start();
  }

  async function newDirectory(name: string): Promise<string> {
    const path = join(first.directory, name);
    await mkdir(path, { recursive: true });
    return path;
  }

  /** Leaves an empty mount point, as an unmounted disk does. */
  async function pullDisk(): Promise<void> {
    await first.stop();
    await rm(disk, { recursive: true });
    await mkdir(disk);
    await first.start();
  }

  beforeAll(async () => {
    machines = await Machines.create();
    [first, second] = [machines.add(), machines.add()];
    await first.init('--no-start');
    file = join(first.configDir, 'cluster.toml');
    original = await readFile(file, 'utf8');
  });
  afterAll(() => machines.close());

  test('a stopped node', () =>
    followRemedy(first, 'doctor', 'Its log says why it stopped', ({ run }) =>
      run('systemctl', { on: systemctlOf(first) }),
    ));

  test('a node that does not answer', async () => {
    await first.stop();
    await followRemedy(first, 'status', 'For the cause, run', async ({ run }) => {
      expect(await run('predastore doctor', { code: 1 })).toContain('The node is not running.');
      await run('systemctl', { on: systemctlOf(first) });
    });
  });

  test('a check that cannot be made', async () => {
    const key = join(first.configDir, 'encryption.key');
    await rename(key, `${key}.away`);
    await symlink(key, key);
    await followRemedy(first, 'doctor', 'as root on the machine', async ({ run }) => {
      await rename(`${key}.away`, key);
      expect(await run('predastore doctor', { append: '--all', code: 'any' })).toContain(`${key} has mode`);
    });
  });

  test('an edit that would prevent the next start', async () => {
    await writeFile(file, `${original}\n[scrub]\nperiod_dais = 7\n`);
    // The commands of this machine read its file too.
    const intact = join(first.directory, 'intact');
    await cp(first.configDir, intact, { recursive: true });
    await writeFile(join(intact, 'cluster.toml'), original);
    await followRemedy(
      first,
      `status --config-dir ${intact}`,
      'would not start with its file',
      async ({ run }) => {
        expect(await run('predastore config check', { code: 2 })).toContain('Did you mean period_days?');
        await writeFile(file, original);
      },
    );
  });

  test('a stored setting that contradicts the file', async () => {
    await first.json('config', 'set', 'watermark.full_fraction', '0.04');
    await restartWith('[watermark]\nnear_full_fraction = 0.02\nfull_fraction = 0.01');
    await followRemedy(first, 'doctor', 'Afterwards, confirm it with', async ({ run }) => {
      await run('predastore config check', { code: 1 });
      await followRemedy(first, 'status', "does not use the cluster's", (inner) => inner.run('predastore'));
      await run('predastore config check');
    });
  });

  test('a file with another erasure code, and objects that have yet to get it', async () => {
    await fill(first.s3(5));
    disk = await newDirectory('second disk');
    await first.json('disk', 'add', disk);
    await restartWith('[rs]\ndata = 1\nparity = 1');
    await followRemedy(first, 'status', 'Change the code with', async ({ run }) => {
      await run('predastore rs set', { append: SLOW.join(' ') });
      await first.json('rs', 'pause');
    });
    await followRemedy(first, 'status', 'Replace no disk while objects have no parity', async ({ run }) => {
      await run('predastore status');
      const { code, stdout, stderr } = await first.predastore(
        'status',
        '--wait',
        '--timeout',
        '1s',
        '--json',
      );
      expect([code, JSON.parse(stdout).health.unprotected_objects]).toEqual([1, true]);
      expect(stderr).toMatch(/timed out.* no parity/);
      await first.json('rs', 'limit', '1000');
      await followRemedy(first, 'status', '"predastore rs" shows the progress', async (progress) => {
        expect(await progress.run('predastore rs')).toMatch(/paused.* left/);
        await followRemedy(first, 'status', 'whether they are being re-encoded', async (older) => {
          const [, shown = ''] = /New objects use RS (\d+\+\d+)/.exec(await older.run('predastore rs')) ?? [];
          await older.run('predastore rs set', { values: { 'K+M': shown } });
        });
      });
    });
  });

  test('status --wait waits for a node that is not running yet', async () => {
    await first.stop();
    const waiting = first.predastore(...WAIT, '--json');
    expect((await first.predastore('status', '--wait', '--timeout', '1s')).stderr).toMatch(
      /timed out.* Node 1 does not answer/,
    );
    await first.start();
    const { code, stdout } = await waiting;
    expect([code, JSON.parse(stdout).health.caught_up]).toEqual([0, true]);
  });

  testAsRoot('a new disk that is too small for the shards', async () => {
    const small = await newDirectory('small');
    execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=32m,mode=0700', 'tmpfs', small]);
    // A directory beside the first disk would not protect its shards.
    const third = await newDirectory('third disk');
    execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=128m,mode=0700', 'tmpfs', third]);
    try {
      await pullDisk();
      await first.json('disk', 'replace', '2', '--path', small);
      await followRemedy(first, 'status', 'Free space on it or add a disk', async ({ run }) => {
        await run('predastore disk add', { values: { PATH: `'${third}'` } });
        await run('predastore tasks start repair');
      });
      await first.json(...WAIT);
      disk = await newDirectory('fourth');
      await first.json('disk', 'add', disk);
      for (const id of ['2', '3']) {
        await first.json('disk', 'remove', id, '--force');
        await first.json(...WAIT);
      }
    } finally {
      execFileSync('umount', ['-l', small, third]);
    }
  });

  test('a lost disk, which is replaced from another machine', async () => {
    await second.join(first);
    await first.json(...WAIT);
    await pullDisk();
    await followRemedy(second, 'status', 'shows when it is active again', async ({ run }) => {
      expect(await run('predastore disk list')).toContain('holds no store');
      await followRemedy(second, 'status', 'Mount the disk, or run', (inner) => inner.run('predastore'));
    });
    await first.json(...WAIT);
    await pullDisk();
    await first.stop();
    await followRemedy(first, 'doctor', 'Mount or repair the disk', async ({ run }) => {
      await first.start();
      await run('predastore', { on: second });
    });
  });

  test('a node that is down while the only metadata member restarts', async () => {
    await second.stop();
    await followRemedy(first, 'doctor', 'on that machine', async (doctor) => {
      const found = await doctor.run('predastore doctor', { on: second, code: 1 });
      expect(found).toContain('node 2, node: The node is not running.');
      await followRemedy(first, 'status', 'is the only metadata member', async ({ command }) => {
        await first.stop();
        await first.launch();
        await followRemedy(first, 'status', 'To serve without', ({ run }) =>
          run(command('predastore node start-alone')),
        );
        await until(async () => /^node 1 +ready/m.test((await first.predastore('status')).stdout));
        await second.start();
      });
    });
  });

  test('a node that runs another build than the others and than the installed one', async () => {
    const release = join(second.directory, 'release');
    for (const name of ['package.json', 'bin', 'dist'])
      await cp(name, join(release, name), { recursive: true });
    await symlink(resolve('node_modules'), join(release, 'node_modules'));
    const commitFile = join(release, 'dist/src/commit.txt');
    await writeFile(commitFile, '0000000');
    await second.stop();
    second.release = release;
    await second.start();
    await followRemedy(first, 'doctor', 'Complete the rolling upgrade', async (mixed) => {
      expect(await mixed.run('predastore upgrade status')).toContain('0000000');
      await cp('dist/src/commit.txt', commitFile);
      await followRemedy(first, 'doctor', 'Restart one node at a time', async ({ run }) => {
        await second.stop();
        await second.launch();
        await run('predastore status');
      });
    });
  });
});

describe('in a cluster of configuration files', () => {
  let cluster: TestCluster, terminal;
  const succeeds = async (...args: string[]) =>
    expect(await cluster.predastore(...args)).toMatchObject({ code: 0 });

  beforeAll(async () => {
    const domains = ['a', 'b', 'c', 'c'];
    cluster = await TestCluster.start({ nodes: 3, later: 1, dataShards: 2, parityShards: 1, domains });
    terminal = terminalOf(cluster);
    await fill(cluster.s3(1, 5));
  });
  afterAll(() => cluster.close());

  test('a file that lists a node outside the cluster, or another failure domain', async () => {
    await succeeds('config', 'set', 'reclaim.grace_seconds', '900');
    await cluster.restart(4);
    await followRemedy(terminal, 'status', 'Start it and run', ({ run }) => run('predastore node add'));
    await succeeds('node', 'set', '1', '--domain', 'other');
    await followRemedy(terminal, 'status', 'Change it with', ({ run }) => run('predastore node set'));
  });

  test('a node that is not ready', async () => {
    await succeeds(...WAIT);
    await Promise.all([cluster.stop(2), cluster.stop(3)]);
    const doctor = async () => (await cluster.predastore('doctor')).text;
    const remedy = 'Correct the other findings too';
    expect(await untilValue(doctor, (text) => text.includes(remedy), 120_000)).toContain(
      'Node 2 does not answer.',
    );
    expect(await cluster.predastore('status')).toEqual({
      code: 1,
      text: expect.stringContaining('Node 2 does not answer.'),
    });
    await Promise.all([cluster.restart(2), cluster.restart(3)]);
    await untilValue(doctor, (text) => !text.includes(remedy), 120_000);
  });

  test('a metadata member that is down, and files that name other members', async () => {
    await succeeds(...WAIT);
    await cluster.stop(3);
    await followRemedy(terminal, 'status', 'takes only that role from it', ({ run }) =>
      run('predastore metadata remove'),
    );
    await cluster.restart(3);
    await succeeds(...WAIT);
    await followRemedy(terminal, 'status', 'Change the members with', ({ run }) =>
      run('predastore metadata', { append: 'move 4 3 --wait' }),
    );
  });

  test('a node that drains, and a lost one that holds up a re-encoding', async () => {
    await succeeds(...WAIT);
    await succeeds('node', 'drain', '4');
    await followRemedy(terminal, 'status', '"predastore node" shows the progress', async ({ run }) => {
      expect(await run('predastore node')).toMatch(/node 4 +draining.* shards?/);
      await succeeds('node', 'add', '4');
    });
    await succeeds('rs', 'set', '1+1', ...SLOW);
    await cluster.powerOff(4);
    await followRemedy(terminal, 'status', 'Start every node, or remove a lost one', ({ run }) =>
      run('predastore node remove', { values: { ID: '4' } }),
    );
  });
});

test('an upgrade that is not finalized', async () => {
  const machines = await Machines.create();
  try {
    const machine = machines.add();
    await machine.init();
    // A running node raises no version, so this looks like an upgrade to a later one.
    const bus = await nodeBusOf(clusterAccess({ flags: { 'config-dir': machine.configDir } }));
    const deletion = { subject: VERSION_SUBJECT, payload: new Uint8Array(), messageId: 'deletion' };
    await new StreamClient(bus.control, METADATA_STREAM).append(deletion, 5_000).finally(() => bus.close());
    await followRemedy(machine, 'status', 'shows the next step', async ({ run }) => {
      expect((await machine.json(...WAIT)).health.findings).toContainEqual(
        expect.objectContaining({ message: 'Upgrade: not finalized.' }),
      );
      expect(await run('predastore upgrade status')).toContain('predastore upgrade finalize');
      await machine.json('upgrade', 'finalize');
    });
  } finally {
    await machines.close();
  }
});

test('a metadata member that was restored from an old backup', async () => {
  const machines = await Machines.create();
  try {
    const [first, second] = [machines.add(), machines.add()];
    const backup = join(first.directory, 'backup');
    await first.init();
    await second.join(first);
    await first.stop();
    await cp(first.nodeDir, backup, { recursive: true });
    await first.start();
    await until(() => second.s3(5).send(new CreateBucketCommand({ Bucket })).then(Boolean));
    await first.kill();
    await rm(first.nodeDir, { recursive: true });
    await rename(backup, first.nodeDir);
    await first.launch();
    await followRemedy(first, 'status', 'on each, and start them', async ({ run }) => {
      await Promise.all([first.stop(), second.stop()]);
      for (const on of machines.all) await run('predastore recover', { on });
      await Promise.all([first.start(), second.start()]);
    });
    await first.json(...WAIT);
    expect((await first.s3(5).send(new ListBucketsCommand())).Buckets).toMatchObject([{ Name: Bucket }]);
  } finally {
    await machines.close();
  }
});
