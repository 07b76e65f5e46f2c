// The global `process`, `node:child_process` and `node:os` of a simulated process.

import { EventEmitter } from 'node:events';
import { Readable } from 'node:stream';
import { promisify } from 'node:util';
import { constants } from 'node:os';
import type { Launch, OsProcess } from '../os-process.ts';
import { systemError } from './net.ts';

const NODE = '/usr/bin/node';
const UID = 1000;
const MEMORY_BYTES = 16 * 2 ** 30;
/** The release that the packages ship. It is fixed, so that a seed has one history on every Node.js. */
const NODE_VERSION = '24.11.0';

export function processObjectOf(own: OsProcess): object {
  let pageFaults = 0;
  const outputOf = (name: 'stdout' | 'stderr', fd: number) =>
    Object.assign(new EventEmitter(), {
      fd,
      isTTY: false,
      write: (text: string | Buffer, done?: () => void) => {
        if (own.isAlive) own.write(text.toString(), name);
        if (typeof done === 'function') process.nextTick(done);
        return true;
      },
    });
  return Object.assign(own.signals, {
    ...{ pid: own.pid, env: own.env, argv: [NODE, ...own.argv], execPath: NODE },
    ...{ execArgv: [], platform: 'linux', arch: 'x64', version: `v${NODE_VERSION}` },
    versions: { node: NODE_VERSION },
    stdin: Readable.from([]),
    stdout: outputOf('stdout', 1),
    stderr: outputOf('stderr', 2),
    nextTick: process.nextTick,
    cwd: () => '/',
    getuid: () => UID,
    umask: () => 0o022,
    constrainedMemory: () => 0,
    resourceUsage: () => ({ majorPageFault: (pageFaults += own.machine.lacksMemory ? 1000 : 0) }),
    emitWarning: (warning: unknown) => own.write(`${String(warning)}\n`, 'stderr'),
    exit: (code = 0) => {
      own.signals.emit('exit', code);
      own.exit(code);
    },
    kill: (pid: number, signal: NodeJS.Signals | 0 = 'SIGTERM') => {
      const target = own.machine.processes.get(pid);
      if (target === undefined) throw systemError('ESRCH', 'kill');
      if (signal !== 0 && own.isAlive) target.signal(signal);
      return true;
    },
  });
}

export function childProcessOf(parent: OsProcess): object {
  const start = (launch: Launch) => {
    const started = parent.isAlive ? parent.machine.spawn({ env: parent.env, ...launch }) : undefined;
    const child = Object.assign(new EventEmitter(), {
      ...{ pid: started?.pid, exitCode: null, signalCode: null },
      kill: (signal: NodeJS.Signals = 'SIGTERM') => parent.isAlive && started?.signal(signal),
      unref: () => undefined,
    });
    const failure = systemError('ENOENT', `spawn ${launch.argv[0]}`);
    parent.after(0, () => (started ? child.emit('spawn') : child.emit('error', failure)));
    started?.onExit(({ code, signal }) =>
      parent.after(0, () => {
        Object.assign(child, { exitCode: code, signalCode: signal });
        for (const event of ['exit', 'close']) child.emit(event, code, signal);
      }),
    );
    return child;
  };
  const run = (program: string, args: string[], done) => {
    const output = { stdout: '', stderr: '' };
    start({
      argv: program === NODE ? args : [program, ...args],
      output: (text, stream) => (output[stream] += text),
    })
      .once('error', (error) => done(error, output))
      .once('exit', (code, signal) =>
        done(
          code === 0 ? null : Object.assign(new Error(`Command failed: ${program}`), { code, signal }),
          output,
        ),
      );
  };
  const execFile = (program: string, args: string[], ...rest) =>
    run(program, args, (error, { stdout, stderr }) => rest.at(-1)(error, stdout, stderr));
  execFile[promisify.custom] = promisify((program, args, ...rest) => run(program, args, rest.at(-1)));
  return {
    execFile,
    spawn: (program: string, args: string[], { env = parent.env } = {}) =>
      start({ argv: [program, ...args], env, output: parent.write }),
  };
}

export function osOf({ machine }: OsProcess): object {
  return {
    hostname: () => machine.name,
    networkInterfaces: () => ({ eth0: [{ address: machine.address, family: 'IPv4', internal: false }] }),
    userInfo: () => ({ uid: UID, gid: UID, username: 'predastore' }),
    homedir: () => '/home/predastore',
    tmpdir: () => '/tmp',
    uptime: () => (machine.time.nowMs - machine.bootedMs) / 1000,
    totalmem: () => MEMORY_BYTES,
    freemem: () => MEMORY_BYTES / 2,
    availableParallelism: () => 2,
    constants,
    ...{ type: () => 'Linux', release: () => '6.12.0', arch: () => 'x64' },
  };
}
