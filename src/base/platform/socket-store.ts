// Keeps listening sockets open from one process to the next, in the file descriptor store of systemd. The
// kernel queues new connections while no process runs, so that a restart or a crash refuses none.
//
// systemd empties the store when the unit stops. The unit's ExecStopPost empties it if a process fails before
// it has called `noteStarted` (config/predastore.service). A process empties it if it has not taken its
// sockets within UNTAKEN_MS, whatever it waits for, because their connections get no answer meanwhile.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFile } from 'node:fs/promises';
import { isIPv6, Socket, SocketAddress, type AddressInfo } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { messageOf, PredastoreError } from '../core/errors.ts';
import type { Clock } from './clock.ts';
import type { ListenAddress } from './listening-socket.ts';
import type { Logger } from './log.ts';
import { resolveHost } from './host-addresses.ts';

/** The unit file repeats these two names. */
const SOCKET_NAME = 'port';
const STARTED_FILE = 'started';
/** systemd passes its sockets as this descriptor and the following ones. So does `run`. */
const FIRST_DESCRIPTOR = 3;
const COMMAND_TIMEOUT_MS = 10_000;
/** Viperblock has given up by then: it makes three attempts, and waits 10 s for each handshake. */
const UNTAKEN_MS = 30_000;
const NOT_KEPT = 'systemd does not keep the S3 ports open, so a restart refuses connections';
const REMEDY = 'see "Under systemd" in docs/reference/availability.md';
const SENDMSG_NUMBERS: Partial<Record<string, number>> = { x64: 46, arm64: 211 };

/**
 * Does what `systemd-notify --fd` does since systemd 254, because Node.js cannot send a descriptor. Debian 12
 * and Ubuntu 22.04 have an older systemd, and always have Perl. The last line keeps the sender alive until
 * systemd has handled the message.
 */
const SEND_WITH_PERL = String.raw`
use Socket;
socket(my $socket, AF_UNIX, SOCK_DGRAM, 0) or die "socket: $!\n";
connect($socket, pack_sockaddr_un($ENV{NOTIFY_SOCKET} =~ s/^@/\0/r)) or die "connect: $!\n";
my $state = "FDSTORE=1\nFDNAME=${SOCKET_NAME}";
my $vector = pack('P Q', $state, length $state);
my $rights = pack('Q i i i x4', 20, SOL_SOCKET, SCM_RIGHTS, ${FIRST_DESCRIPTOR});
my $message = pack('x16 P Q P Q x8', $vector, 1, $rights, length $rights);
syscall(0 + $ARGV[0], fileno $socket, $message, 0) >= 0 or die "sendmsg: $!\n";
exec 'systemd-notify', 'STATUS=' or die "systemd-notify: $!\n";`;

type Warner = Pick<Logger, 'warn'>;

export class SocketStore {
  readonly #directories: readonly string[];
  readonly #clock: Clock;
  readonly #logger: Warner;
  readonly #openedMs: number;
  /** The sockets of the previous process that no listener has taken yet. */
  readonly #inherited = new Set<Socket>();
  #closingUntaken: Promise<void> | undefined;

  private constructor(directories: readonly string[], clock: Clock, logger: Warner) {
    this.#clock = clock;
    this.#openedMs = clock.monotonicMs();
    this.#directories = directories;
    this.#logger = logger;
  }

  /**
   * Call it before anything that may wait. Undefined unless this process is the main one of a unit that has
   * the settings for a store.
   */
  static open(environment: NodeJS.ProcessEnv, clock: Clock, logger: Warner): SocketStore | undefined {
    const { SYSTEMD_EXEC_PID: pid, NOTIFY_SOCKET: address, RUNTIME_DIRECTORY: directories } = environment;
    if (pid !== String(process.pid) || address === undefined || directories === undefined) return undefined;
    const store = new SocketStore(directories.split(':'), clock, logger);
    const names = environment['LISTEN_PID'] === pid ? environment['LISTEN_FDNAMES']?.split(':') : [];
    for (const [index, name] of names?.entries() ?? []) {
      if (name !== SOCKET_NAME) continue;
      store.#inherited.add(new Socket({ fd: FIRST_DESCRIPTOR + index, readable: false, writable: false }));
    }
    if (store.#inherited.size > 0) clock.after(UNTAKEN_MS, () => store.#closeUntaken());
    return store;
  }

  /** For a process that has no store. */
  static warnIfInUnit(environment: NodeJS.ProcessEnv, logger: Warner): void {
    if (environment['SYSTEMD_EXEC_PID'] === String(process.pid))
      logger.warn(NOT_KEPT, { reason: 'the unit lacks NotifyAccess or RuntimeDirectory', remedy: REMEDY });
  }

  /** How long connections may have waited for this process at the sockets that it has yet to take. */
  get queuedMs(): number {
    return this.#inherited.size === 0 ? 0 : this.#clock.monotonicMs() - this.#openedMs;
  }

  get inheritedPorts(): readonly number[] {
    return [...this.#inherited].map((socket) => addressOf(socket).port);
  }

  /** The socket that the previous process had at this address, if there is one. */
  async take({ host, port }: ListenAddress): Promise<Socket | undefined> {
    if (!this.inheritedPorts.includes(port)) return undefined;
    const address = await resolveHost(host);
    await this.#closingUntaken;
    const wanted = new SocketAddress({ address, family: isIPv6(address) ? 'ipv6' : 'ipv4' }).address;
    const found = [...this.#inherited].find(
      (socket) => addressOf(socket).port === port && addressOf(socket).address.replace(/%.*/, '') === wanted,
    );
    if (found !== undefined) this.#inherited.delete(found);
    return found;
  }

  /** Closes the copies of systemd, which would keep their addresses in use, and the sockets not taken. */
  async clear(): Promise<void> {
    await this.#attempt(() => run('systemd-notify', ['FDSTOREREMOVE=1', `FDNAME=${SOCKET_NAME}`]));
    // Until here, `inheritedPorts` explains why the addresses are in use.
    for (const socket of this.#inherited) socket.destroy();
    this.#inherited.clear();
  }

  /** systemd ignores a socket that it has already. */
  async keep(descriptor: number): Promise<void> {
    const options = [`--fd=${FIRST_DESCRIPTOR}`, `--fdname=${SOCKET_NAME}`];
    const sendmsg = SENDMSG_NUMBERS[process.arch];
    await this.#attempt(() =>
      run('systemd-notify', options, descriptor).catch((error: unknown) => {
        if (sendmsg === undefined) throw error;
        return run('perl', ['-e', SEND_WITH_PERL, String(sendmsg)], descriptor);
      }),
    );
  }

  /** From now on the sockets also outlive a crash. */
  async noteStarted(): Promise<void> {
    for (const directory of this.#directories)
      await this.#attempt(() => writeFile(join(directory, STARTED_FILE), ''));
  }

  #closeUntaken(): void {
    if (this.#inherited.size === 0) return;
    this.#logger.warn('the start takes long, so the S3 ports refuse connections until it opens them');
    this.#closingUntaken = this.clear();
  }

  /** A node serves without the store too. */
  async #attempt(step: () => Promise<void>): Promise<void> {
    try {
      await step();
    } catch (error) {
      this.#logger.warn(NOT_KEPT, { reason: messageOf(error), remedy: REMEDY });
    }
  }
}

function addressOf(socket: Socket): AddressInfo {
  return socket.address() as AddressInfo;
}

async function run(program: string, args: readonly string[], descriptor?: number): Promise<void> {
  const child = spawn(program, args, {
    stdio: ['ignore', 'ignore', 'pipe', descriptor ?? 'ignore'],
    timeout: COMMAND_TIMEOUT_MS,
  });
  const [reason] = await Promise.all([child.stderr && text(child.stderr), once(child, 'close')]);
  if (child.exitCode !== 0) throw new PredastoreError('internal', `${program} failed: ${reason?.trim()}`);
}
