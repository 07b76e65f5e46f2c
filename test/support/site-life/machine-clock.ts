// The wall clock of one machine, for the node, its NATS server and the commands. The kernel's clock is shared by
// all containers, and is never set.
//
// Node.js and the native core get the time from libfaketime. Go does not use libc, so nats-server gets another
// value for the constant from which `time.Now` counts, in its file and in its memory.

import assert from 'node:assert/strict';
import * as fs from 'node:fs';
import { dirname, join } from 'node:path';

const DAY_SECONDS = 86_400;
/** The seconds from 1885 to 1970, as an operand of an instruction for x64. */
const GO_EPOCH = 2_682_288_000;
/** Go links its programs at this address. */
const GO_BASE_ADDRESS = 0x40_0000;
const OFFSET_FILE = '/etc/faketimerc';
const DROP_IN = 'etc/systemd/system/predastore.service.d/clock.conf';
const NATS_SERVER = 'usr/lib/predastore/libexec/nats-server';
const FAKETIME = [
  'LD_PRELOAD=/usr/lib/x86_64-linux-gnu/faketime/libfaketimeMT.so.1',
  ...['FAKETIME_DONT_FAKE_MONOTONIC=1', 'FAKETIME_FORCE_MONOTONIC_FIX=0', 'FAKETIME_CACHE_DURATION=1'],
  ...['FAKETIME_DISABLE_SHM=1', 'NO_FAKE_STAT=1'],
];

function operandOf(days: number): Buffer {
  const operand = Buffer.alloc(4);
  operand.writeUInt32LE(GO_EPOCH + days * DAY_SECONDS);
  return operand;
}

export class MachineClock {
  wrongByDays = 0;
  readonly #root: string;
  readonly #natsServers: () => readonly number[];

  constructor(root: string, natsServers: () => readonly number[]) {
    this.#root = root;
    this.#natsServers = natsServers;
  }

  /** The variables with which a command runs by this clock. */
  get variables(): readonly string[] {
    return this.wrongByDays === 0 ? [] : FAKETIME;
  }

  /** Call this before the machine boots. */
  putWrong(days: number): void {
    const dropIn = join(this.#root, DROP_IN);
    fs.mkdirSync(dirname(dropIn), { recursive: true });
    fs.writeFileSync(dropIn, `[Service]\nEnvironment=${FAKETIME.join(' ')}\n`, { flush: true });
    this.#set(days);
  }

  /** Steps the clock to the true time under the running programs, as NTP does. */
  correct(): void {
    const at = this.#set(0);
    fs.rmSync(join(this.#root, DROP_IN));
    for (const pid of this.#natsServers()) {
      const memory = fs.openSync(`/proc/${pid}/mem`, 'r+');
      fs.writeSync(memory, operandOf(0), 0, 4, GO_BASE_ADDRESS + at);
      fs.closeSync(memory);
    }
  }

  /** Returns the position of the constant in the file of nats-server. */
  #set(days: number): number {
    const file = join(this.#root, NATS_SERVER);
    const [program, operand] = [fs.readFileSync(file), operandOf(this.wrongByDays)];
    const at = program.indexOf(operand);
    assert(at > 0 && at === program.lastIndexOf(operand), 'nats-server must have the constant exactly once');
    operandOf(days).copy(program, at);
    this.#replace(NATS_SERVER, program);
    this.#replace(OFFSET_FILE, `${days < 0 ? '' : '+'}${days}d\n`);
    this.wrongByDays = days;
    return at;
  }

  #replace(name: string, content: string | Buffer): void {
    const file = join(this.#root, name);
    fs.writeFileSync(`${file}.new`, content, { mode: 0o755, flush: true });
    fs.renameSync(`${file}.new`, file);
  }
}
