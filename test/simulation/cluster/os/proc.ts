// The parts of /proc and /dev that the programs read.

import type { Machine } from './machine.ts';
import type { OsProcess } from './os-process.ts';

const TICK_MS = 10;
const RANDOM_BYTES = 64;

export function provideKernelFiles(machine: Machine): void {
  machine.files.provide('/dev/urandom', (_path, reader) => reader.chance.bytes(RANDOM_BYTES));
  machine.files.provide('/proc', (path, reader) => {
    if (path === '/proc') return [...machine.processes.keys()].map(String);
    if (path === '/proc/sys/kernel/random/boot_id') return `${machine.name}-boot-${machine.boots}\n`;
    const [, , name, ...rest] = path.split('/');
    const process = name === 'self' ? reader : machine.processes.get(Number(name));
    return process && FILES_OF_PROCESS[rest.join('/')]?.(process);
  });
}

const FILES_OF_PROCESS: Record<string, (process: OsProcess) => string | string[]> = {
  stat: ({ pid, events, startedMs }) => {
    const columns = Object.assign(Array(50).fill(0), {
      0: 'S',
      11: events,
      19: Math.ceil(startedMs / TICK_MS),
    });
    return `${pid} (program) ${columns.join(' ')}\n`;
  },
  status: () => 'RssAnon:\t  131072 kB\n',
  limits: () => 'Max open files            65536                65536                files\n',
  fd: () => ['0', '1', '2'],
  cmdline: ({ argv }) => argv.map((word) => `${word}\0`).join(''),
  mounts: ({ machine }) =>
    machine.files.disks.map(({ path }, at) => `/dev/vd${at} ${path} ext4 rw 0 0\n`).join(''),
};
