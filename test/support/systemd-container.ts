// A copy of a Debian root that boots systemd with systemd-nspawn. It shares the network namespace of the test,
// so the test reaches its services on loopback, and its firewall applies to that namespace.

import { execFile, spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { networkInterfaces } from 'node:os';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { until } from './until.ts';

const PATH = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin';
const COMMAND_LIMIT_MS = 180_000;
const execute = promisify(execFile);

export class SystemdContainer {
  readonly root: string;
  readonly #nspawn: ChildProcess;
  readonly #ended: Promise<unknown>;
  #messages = '';
  #init = '';

  private constructor(root: string, binds: readonly string[]) {
    this.root = root;
    // Without systemd on the host, nothing could give the container a unit of its own.
    const unit = existsSync('/run/systemd/system') ? [] : ['--keep-unit'];
    const options = ['--boot', '--register=no', '--link-journal=no', '--capability=CAP_NET_ADMIN', ...unit];
    const args = [
      ...options,
      '--console=passive',
      '--resolv-conf=off',
      '--directory',
      root,
      ...binds.map((bind) => `--bind-ro=${bind}`),
    ];
    this.#nspawn = spawn('systemd-nspawn', args, { stdio: ['ignore', 'ignore', 'pipe'] });
    this.#nspawn.stderr!.on('data', (chunk) => (this.#messages += chunk));
    this.#ended = once(this.#nspawn, 'close');
  }

  /** Copies `source` to `root`. Each of `binds` is "PATH ON THE HOST:PATH INSIDE". */
  static async boot(source: string, root: string, binds: readonly string[]): Promise<SystemdContainer> {
    if (Object.keys(networkInterfaces()).some((name) => name !== 'lo'))
      throw new Error(
        "the container could change this machine's firewall. Run the test under `unshare --net`.",
      );
    await execute('cp', ['-a', source, root]);
    writeFileSync(join(root, 'etc/hosts'), '127.0.0.1 localhost\n');
    const container = new SystemdContainer(root, binds);
    await until(() => container.#hasBooted()).catch(async (cause) => {
      await container.close();
      throw new Error(`systemd did not boot: ${container.#messages}`, { cause });
    });
    return container;
  }

  async #hasBooted(): Promise<boolean> {
    const { pid } = this.#nspawn;
    this.#init = readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').trim();
    // Until it runs systemd, the child may still see the files of the host.
    if (readFileSync(`/proc/${this.#init}/comm`, 'utf8') !== 'systemd\n') return false;
    return (await this.#shell('systemctl is-active multi-user.target')) === 'active\n';
  }

  async #shell(script: string): Promise<string> {
    const args = [
      '--target',
      this.#init,
      '--all',
      'env',
      '-i',
      `PATH=${PATH}`,
      'HOME=/root',
      'bash',
      '-ec',
      script,
    ];
    return (await execute('nsenter', args, { timeout: COMMAND_LIMIT_MS })).stdout;
  }

  /**
   * Runs commands as root until one fails, and resolves with their output. The directory and the exported
   * variables last, as in one terminal. A failure includes the end of the journal.
   */
  async run(commands: string): Promise<string> {
    const restore = 'touch /root/terminal; . /root/terminal; cd "$PWD"';
    const save = `trap 'export -p > /root/terminal' EXIT`;
    return this.#shell(`${restore}; ${save}\n${commands}`).catch(async (error) => {
      const journal = await this.#shell('journalctl --lines 25 --output cat');
      throw new Error(`${error.message}${error.stdout}\nThe journal:\n${journal}`);
    });
  }

  write(path: string, content: string | Buffer, mode = 0o644): void {
    mkdirSync(dirname(join(this.root, path)), { recursive: true });
    writeFileSync(join(this.root, path), content, { mode });
  }

  /** Shuts the container down, and deletes its root. */
  async close(): Promise<void> {
    this.#nspawn.kill('SIGTERM');
    // The second signal makes systemd-nspawn kill the container.
    const timer = setTimeout(() => this.#nspawn.kill('SIGTERM'), 60_000);
    await this.#ended.finally(() => clearTimeout(timer));
    rmSync(this.root, { recursive: true });
  }
}
