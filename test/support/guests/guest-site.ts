// The machines on which a guest is tested, and the guest: the program in go/, which runs on one of them.

import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { S3Wire, type WireCredentials } from '../faults/s3-wire.ts';
import type { Access } from '../site-life/application.ts';
import type { Machine } from '../site-life/machine.ts';
import { until, untilValue } from '../until.ts';

export const BUCKET = 'volume';
export const PORT = 8443;
const READY_LIMIT_MS = 180_000;
/** Longer than the pause of a writer, so that each has a call after the event. */
const AFTER_EVENT_MS = 1_500;

export interface GuestReport {
  readonly calls: number;
  readonly longestMs: number;
  readonly failures: readonly string[];
  /** The size of each read whose body broke off. These are not among the failures. */
  readonly cutBytes: readonly number[];
}

export class GuestSite {
  readonly machines: readonly Machine[];
  readonly deb: string;
  readonly #access: Access;
  readonly #work: string;

  constructor(machines: readonly Machine[], deb: string, access: Access, work: string) {
    this.machines = machines;
    this.deb = deb;
    this.#access = access;
    this.#work = work;
  }

  wire({ address }: Machine, key: WireCredentials = this.#access, socketsMax = 1): S3Wire {
    const endpoint = `https://${address}:${PORT}`;
    return new S3Wire({ ...this.#access, ...key, endpoint, silenceMs: 60_000, socketsMax });
  }

  async untilReady(machine: Machine): Promise<void> {
    const wire = this.wire(machine);
    const isReady = async () => (await wire.send({ method: 'GET', path: '/-/readyz' })).status === 200;
    await until(isReady, READY_LIMIT_MS).finally(() => wire.close());
  }

  async leader(): Promise<Machine> {
    const find = async () => {
      const { stdout } = await this.machines[0].try('predastore status --json');
      return JSON.parse(stdout).nodes.find((node) => node.metadata_role === 'leader').node;
    };
    return this.machines[(await untilValue(find, Boolean, READY_LIMIT_MS)) - 1];
  }

  /** Runs the guest on `machine`, against that machine's node, from before `event` until after it. */
  async withGuest(machine: Machine, event: () => Promise<unknown>): Promise<GuestReport> {
    const { accessKeyId, secretAccessKey, region, caFile } = this.#access;
    const program = [join(this.#work, 'guest'), `https://${machine.address}:${PORT}`, BUCKET, caFile];
    const key = { AWS_ACCESS_KEY_ID: accessKeyId, AWS_SECRET_ACCESS_KEY: secretAccessKey };
    const guest = spawn('nsenter', [`--net=/run/netns/host${machine.plan.number}`, ...program], {
      env: { ...process.env, ...key, AWS_REGION: region },
      stdio: ['pipe', 'pipe', 'inherit'],
    });
    const lines = createInterface(guest.stdout)[Symbol.asyncIterator]();
    try {
      assert.equal((await lines.next()).value, 'served');
      // The events then hit the calls at different points.
      await sleep(Math.random() * 1_000);
      await event();
      await sleep(AFTER_EVENT_MS);
    } finally {
      guest.stdin.end();
    }
    return JSON.parse((await lines.next()).value);
  }
}
