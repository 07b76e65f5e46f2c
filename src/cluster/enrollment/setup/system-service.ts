// Finds the service user and the systemd unit that a package has installed, and starts a node with that unit.

import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { invalidConfig, PredastoreError } from '../../../base/core/errors.ts';
import { makeDirectory, PUBLIC_MODE, replaceFile } from '../../../base/platform/atomic-file.ts';
import { SYSTEM_DIRECTORIES } from '../installed-node.ts';
import type { Owner } from './node-setup.ts';

const USER = 'predastore';
const UNIT = 'predastore.service';
const DROP_IN = `etc/systemd/system/${UNIT}.d/data-dir.conf`;
/** The unit hides these from the node, with ProtectHome and PrivateTmp. */
const HIDDEN_DIRECTORY = /^\/(home|root|run\/user|tmp|var\/tmp)(\/|$)/;
/** `systemctl enable` and `disable` print such a line before the reason of a failure. */
const LINK_NOTICE = /^(Created symlink|Removed) /;
const COMMAND_TIMEOUT_MS = 60_000;

/** The operating system. Tests replace it. */
export interface System {
  readonly root: string;
  /** Runs a program. `output` is its standard output, or the reason if it failed. */
  run(
    program: string,
    ...args: readonly string[]
  ): Promise<{ readonly ok: boolean; readonly output: string }>;
}

export const thisSystem: System = {
  root: '/',
  run: (program, ...args) =>
    new Promise((resolve) => {
      execFile(program, args, { timeout: COMMAND_TIMEOUT_MS }, (error, stdout, stderr) => {
        resolve(
          error === null
            ? { ok: true, output: stdout.trim() }
            : { ok: false, output: stderr.trim() || error.message },
        );
      });
    }),
};

export interface SystemService {
  /** Undefined if the user does not exist. */
  readonly owner: Owner | undefined;
  /** Undefined if systemd does not run or the unit is not installed. */
  readonly unit: SystemdUnit | undefined;
}

/** Throws `invalid-config` if the unit is installed but could not run a node with this data directory. */
export async function findSystemService(system: System, dataDirectory: string): Promise<SystemService> {
  const [uid, gid] = await Promise.all([system.run('id', '-u', USER), system.run('id', '-g', USER)]);
  const owner =
    uid.ok && gid.ok ? { name: USER, uid: Number(uid.output), gid: Number(gid.output) } : undefined;
  const hasUnit =
    existsSync(join(system.root, 'run/systemd/system')) && (await system.run('systemctl', 'cat', UNIT)).ok;
  if (!hasUnit) return { owner, unit: undefined };
  if (owner === undefined) {
    const remedy = `Create it with \`useradd --system --home-dir ${SYSTEM_DIRECTORIES.data} ${USER}\``;
    throw invalidConfig(`${UNIT} runs as user ${USER}, which does not exist. ${remedy}.`);
  }
  if (HIDDEN_DIRECTORY.test(dataDirectory)) {
    const remedy = 'Choose a --data-dir outside of home and temporary directories';
    throw invalidConfig(`${UNIT} has no access to ${dataDirectory}. ${remedy}.`);
  }
  return { owner, unit: new SystemdUnit(system) };
}

/** The units that could mount the path or one of its parents, named as by `systemd-escape --path`. */
function mountUnitsOf(path: string): readonly string[] {
  if (path === dirname(path)) return [];
  const name = path
    .slice(1)
    .replace(/^\.|[^\w:./]/gu, (character) => Buffer.from(character).toString('hex').replace(/../g, '\\x$&'))
    .replaceAll('/', '-');
  return [...mountUnitsOf(dirname(path)), `${name}.mount`];
}

export class SystemdUnit {
  readonly startCommand = `systemctl enable --now ${UNIT}`;
  readonly logCommand = `journalctl -u ${UNIT}`;
  readonly #system: System;

  constructor(system: System) {
    this.#system = system;
  }

  /**
   * Another data directory needs a drop-in. Its mounts are wanted and not required, because systemd never
   * repeats a start whose requirement has failed. The node waits for the directory itself.
   */
  async allowDataDirectory(path: string): Promise<void> {
    const file = join(this.#system.root, DROP_IN);
    if (path === SYSTEM_DIRECTORIES.data) {
      await rm(file, { force: true });
    } else {
      const mounts = mountUnitsOf(path).join(' ');
      const quoted = `"-${path.replace(/["\\]/g, '\\$&').replaceAll('%', '%%')}"`;
      await makeDirectory(dirname(file));
      await replaceFile(
        file,
        `[Unit]\nWants=${mounts}\nAfter=${mounts}\n\n[Service]\nReadWritePaths=${quoted}\n`,
        PUBLIC_MODE,
      );
    }
    await this.#systemctl('daemon-reload');
  }

  async start(): Promise<void> {
    await this.#systemctl('enable', '--now', UNIT);
  }

  /** The node no longer starts at boot. */
  async stop(): Promise<void> {
    await this.#systemctl('disable', '--now', UNIT);
  }

  /** False once the process has ended, also while systemd waits to restart it. */
  async isRunning(): Promise<boolean> {
    return ['start', 'running'].includes(
      await this.#systemctl('show', '--property=SubState', '--value', UNIT),
    );
  }

  /** The last lines that the node has logged; empty if the journal cannot be read. */
  async logTail(lines = 5, format: 'cat' | 'short-iso-precise' = 'cat'): Promise<string> {
    const { ok, output } = await this.#system.run(
      'journalctl',
      '--identifier=predastore',
      `--lines=${lines}`,
      `--output=${format}`,
    );
    return ok ? output : '';
  }

  async #systemctl(...args: readonly string[]): Promise<string> {
    const { ok, output } = await this.#system.run('systemctl', ...args);
    if (ok) return output;
    const reason = output.split('\n').find((line) => !LINK_NOTICE.test(line)) ?? output;
    throw new PredastoreError(
      'internal',
      `systemctl ${args.join(' ')} failed: ${reason} (see ${this.logCommand})`,
    );
  }
}
