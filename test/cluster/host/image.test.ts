// Runs the container image. `make test-image` builds it and names it in TEST_IMAGE; otherwise these tests are
// skipped. CONTAINER_ENGINE selects the engine, and CONTAINER_RUN_FLAGS adds flags to `run`.
// TEST_IMAGE_DIRECTORY holds an archive of the image, which the manual's command loads first.
//
// The containers have no network, so the clients run inside them. Testcontainers needs one, and gets a
// network namespace of its own.

import { execFile, spawnSync } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { existsSync } from 'node:fs';
import { chmod, mkdir, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { documentedCommands } from '../../support/documented-commands.ts';
import { until } from '../../support/until.ts';

const {
  TEST_IMAGE: IMAGE = '',
  TEST_IMAGE_DIRECTORY,
  CONTAINER_ENGINE,
  CONTAINER_RUN_FLAGS = '',
} = process.env;
const ENGINE =
  CONTAINER_ENGINE ?? (IMAGE && spawnSync('podman', ['--version']).status === 0 ? 'podman' : 'docker');
const RUN = ['run', '--pull=never', '--network=none', ...CONTAINER_RUN_FLAGS.split(' ').filter(Boolean)];
const SECRET = 'first-secret-0123456789';
const KEY = ['-e', 'PREDASTORE_ACCESS_KEY_ID=first', '-e', `PREDASTORE_SECRET_ACCESS_KEY=${SECRET}`];
const MINIO_KEY = ['-e', 'MINIO_ROOT_USER=first', '-e', `MINIO_ROOT_PASSWORD=${SECRET}`];
const RESTRICTED = ['--read-only', '--cap-drop=ALL', '--security-opt=no-new-privileges'];
const canRunTestcontainers =
  ENGINE === 'podman' && process.getuid?.() === 0 && existsSync('.cache/testcontainers/requirements.txt');
const LIMIT_MS = 240_000;
const cleanups: string[][] = [];
let directory: string;

function engine(...args: string[]): Promise<{ code: unknown; output: string }> {
  return new Promise((resolve) => {
    execFile(ENGINE, args, (error, stdout, stderr) =>
      resolve({ code: error?.code ?? 0, output: stdout + stderr }),
    );
  });
}

async function succeeds(...args: string[]): Promise<string> {
  const outcome = await engine(...args);
  expect(outcome).toEqual({ code: 0, output: expect.any(String) });
  return outcome.output.trim();
}

function newVolume(): string {
  const name = `predastore-test-${randomUUID()}`;
  cleanups.push(['volume', 'rm', name]);
  return name;
}

function newContainer(): string {
  const name = `predastore-test-${randomUUID()}`;
  cleanups.push(['rm', '--force', '--volumes', name]);
  return name;
}

async function serve(flags: string[], args: string[] = [], image = IMAGE) {
  const name = newContainer();
  await succeeds(...RUN, '--detach', '--name', name, ...flags, image, ...args);
  return whenServing(name);
}

async function whenServing(name: string) {
  const log = () => succeeds('logs', name);
  await until(async () => /"ready"|^s3d: /m.test(await log()), LIMIT_MS);
  expect(await log()).toContain('"ready"');
  const exec = (...command: string[]) => succeeds('exec', name, ...command);
  const check = JSON.parse(await succeeds('inspect', '--format={{json .Config.Healthcheck.Test}}', name));
  expect(await exec(...check.slice(1))).toBe('ready');
  const stop = async () => {
    await succeeds('stop', '--time=120', name);
    expect(await succeeds('inspect', '--format={{.State.ExitCode}}', name)).toBe('0');
    expect(await log()).toContain('"stopped"');
  };
  const get = (url: string) => exec('node', '-e', `fetch('${url}').then((r) => r.text()).then(console.log)`);
  return { name, exec, get, log, stop };
}

(IMAGE === '' ? describe.skip : describe)(
  'the image (skipped unless `make test-image` sets TEST_IMAGE)',
  () => {
    beforeAll(async () => {
      directory = await mkdtemp(join(tmpdir(), 'predastore-image-test-'));
      if (TEST_IMAGE_DIRECTORY === undefined) return;
      const [load] = documentedCommands('containers.md', 'Load the image', 1);
      const script = load!.replace('docker', ENGINE).replace('-x64', `-${process.arch}`);
      await promisify(execFile)('sh', ['-euc', script], { cwd: TEST_IMAGE_DIRECTORY });
    }, LIMIT_MS);

    afterAll(async () => {
      for (const command of cleanups.reverse()) await engine(...command);
      await rm(directory, { recursive: true, force: true });
    }, LIMIT_MS);

    test(
      "the manual's command starts a store with its buckets, in which doctor finds no failure",
      async () => {
        const [volume, name] = [newVolume(), newContainer()];
        const script = documentedCommands('containers.md', 'Start a store', 3)[0]!
          .replace('docker run', [ENGINE, ...RUN].join(' '))
          .replace('--name predastore', `--name ${name}`)
          .replace('--volume predastore:', `--volume ${volume}:`)
          .replace('--publish 8443:8443', '')
          .replace(/predastore\n$/, IMAGE);
        await promisify(execFile)('sh', ['-euc', script]);
        const { exec, stop } = await whenServing(name);
        expect(await exec('predastore', 'ls')).toMatch(/backups.*photos/s);
        await exec('sh', '-c', 'echo hello | predastore put - photos/hello.txt');
        expect(await exec('predastore', 'get', 'photos/hello.txt', '-')).toBe('hello');
        expect((await engine('exec', name, 'predastore', 'doctor')).output).toContain(' 0 failed');
        await stop();
      },
      LIMIT_MS,
    );

    test(
      'a restricted container with any uid serves, and another one finds its objects after a kill',
      async () => {
        const flags = [...RESTRICTED, '--user=4711:4711', '-v', `${newVolume()}:/var/lib/predastore`];
        const first = await serve([...flags, ...KEY, '--hostname=one', '-e', 'PREDASTORE_BUCKETS=photos']);
        await first.exec('predastore', 'put', '/opt/predastore/LICENSE', 'photos/licence');
        expect(await engine(...RUN, '--rm', ...flags, IMAGE)).toEqual({
          code: 2,
          output: expect.stringContaining('another container is using the volume'),
        });
        await succeeds('kill', first.name);
        await succeeds('wait', first.name);

        const second = await serve([...flags, '--hostname=two', '-e', 'PREDASTORE_TLS=off']);
        expect(await second.exec('predastore', 'status')).toContain('node 1  ready');
        expect(await second.exec('predastore', 'get', 'photos/licence', '-')).toBe(
          await second.exec('cat', '/opt/predastore/LICENSE'),
        );
        expect(await second.get('http://127.0.0.1:8443/-/console')).toContain('<html');
        await second.stop();
        expect(await engine(...RUN, '--rm', ...flags, '--user=1000', IMAGE)).toEqual({
          code: 2,
          output: expect.stringContaining('Run it with --user 4711'),
        });
      },
      LIMIT_MS,
    );

    test(
      "the command and the variables of a compose file for MinIO start a store on MinIO's port",
      async () => {
        const node = await serve(
          [...MINIO_KEY, '-v', `${newVolume()}:/data`],
          ['server', '/data', '--console-address', ':9001'],
        );
        expect(await node.exec('id', '-u')).toBe('1000');
        expect(await node.get('http://127.0.0.1:9000/minio/health/live')).toBe('ok');
        expect(await node.exec('predastore', 'status')).toContain('node 1  ready');
        expect(await node.exec('mc', 'ready', 'local')).toBe('ready');
        expect(await node.exec('curl', '-fs', 'http://localhost:9000/minio/health/live')).toBe('ok');
        expect(await engine('exec', node.name, 'mc', 'mb', 'local/photos')).toEqual({
          code: 2,
          output: expect.stringContaining('only `mc ready local`'),
        });
        await node.stop();
      },
      LIMIT_MS,
    );

    test(
      'a shell makes buckets and starts `minio` in a directory that only root may write',
      async () => {
        const host = await mkdtemp(join(directory, 'host-'));
        await chmod(host, 0o755);
        const flags = [...MINIO_KEY, '-v', `${host}:/srv/objects:z`];
        expect(await engine(...RUN, '--rm', ...flags, IMAGE, 'server', '/srv/objects')).toEqual({
          code: 2,
          output: expect.stringContaining('use the image predastore-root'),
        });
        // The last command keeps the shell as the first process.
        const script = 'mkdir -p /srv/objects/logs && minio server /srv/objects; exit';
        const { exec } = await serve([...flags, '--entrypoint=sh'], ['-euc', script], `${IMAGE}-root`);
        expect(await exec('mc', 'ready', 'local')).toBe('ready');
        expect(await exec('predastore', 'status')).toContain('node 1  ready');
        expect(await exec('predastore', 'ls')).toBe('logs');
      },
      LIMIT_MS,
    );

    test(
      'a directory without a volume needs no root, also after a restart',
      async () => {
        const { name, exec, log, stop } = await serve(MINIO_KEY, ['minio', 'server', '/export']);
        expect(await log()).toContain('the objects may be lost with this container');
        await exec('predastore', 'bucket', 'add', 'kept');
        await stop();
        await succeeds('start', name);
        expect(await exec('mc', 'ready', 'local')).toMatch(/ready$/m);
        expect(await exec('predastore', 'ls')).toBe('kept');
      },
      LIMIT_MS,
    );

    test(
      'with a read-only root and the key off the volume, import runs and keeps its journal on the volume',
      async () => {
        const keys = `--volume=${newVolume()}:/etc/predastore`;
        await succeeds(
          ...RUN,
          '--rm',
          keys,
          '--entrypoint=predastore',
          IMAGE,
          'keygen',
          '/etc/predastore/encryption.key',
        );
        const flags = [...RESTRICTED, ...MINIO_KEY, keys, '-v', `${newVolume()}:/data`];
        const { exec } = await serve(flags, ['server', '/data/minio']);
        // The store is its own source.
        await exec('predastore', 'bucket', 'add', 'photos');
        const source = ['AWS_ACCESS_KEY_ID=first', `AWS_SECRET_ACCESS_KEY=${SECRET}`];
        expect(
          await exec('env', ...source, 'predastore', 'import', '--from', 'http://127.0.0.1:9000'),
        ).toContain('/data/minio/.state/predastore/import-');
      },
      LIMIT_MS,
    );

    (canRunTestcontainers ? test : test.skip)(
      "the manual's example for Testcontainers runs (needs Podman, root and the library)",
      async () => {
        const [, example] = /```python\n(.*?)```/s.exec(
          await readFile('docs/reference/container-image.md', 'utf8'),
        )!;
        const file = join(directory, 'example.py');
        await writeFile(file, example!.replace('"predastore"', JSON.stringify(IMAGE)));
        const args = ['--net', 'test/support/testcontainers/run.sh', file];
        expect((await promisify(execFile)('unshare', args)).stdout).toBe('meow\n');
      },
      LIMIT_MS,
    );

    test(
      'a mounted configuration and key are used as they are, with the flags of the command',
      async () => {
        const [keys, file] = [newVolume(), join(directory, 'cluster.toml')];
        const node =
          '[[db]]\nid = 2\nhost = "127.0.0.1"\nport = 4222\n[[storage]]\nid = 2\nhost = "127.0.0.1"\nport = 9991';
        await writeFile(file, `version = 1\nregion = "us-east-1"\n[rs]\ndata = 1\nparity = 0\n${node}\n`);
        await chmod(file, 0o644);
        const mounts = ['-v', `${keys}:/etc/predastore`];
        const keygen = 'predastore keygen /etc/predastore/encryption.key';
        await succeeds(...RUN, '--rm', ...mounts, '--entrypoint=sh', IMAGE, '-c', keygen);
        const flags = [...mounts, '-v', `${file}:/etc/predastore/cluster.toml:ro,z`, ...KEY];
        const { exec, log, stop } = await serve(flags, ['--node', '2', '--port', '8444']);
        expect(await log()).toContain('PREDASTORE_ACCESS_KEY_ID has no effect');
        expect(await exec('ls', '/var/lib/predastore')).not.toContain('config');
        await stop();
      },
      LIMIT_MS,
    );

    test(
      'a volume that is read-only, full or of MinIO is refused in one line',
      async () => {
        const minio = join(directory, 'minio');
        await mkdir(join(minio, '.minio.sys'), { recursive: true });
        await chmod(minio, 0o777);
        for (const [mount, message] of [
          [`--volume=${newVolume()}:/var/lib/predastore:ro`, 'without "ro"'],
          ['--tmpfs=/var/lib/predastore:size=64k,mode=1777', 'is full. Free space'],
          [`--volume=${minio}:/data:z`, 'docs/guide/migrate-from-minio.md'],
        ]) {
          const { code, output } = await engine(...RUN, '--rm', ...KEY, mount!, IMAGE);
          const lines = output.split('\n').filter((line) => line.startsWith('s3d: '));
          expect({ code, lines }).toEqual({ code: 2, lines: [expect.stringContaining(message!)] });
        }
        expect(await readdir(minio)).toEqual(['.minio.sys']);
      },
      LIMIT_MS,
    );
  },
);
