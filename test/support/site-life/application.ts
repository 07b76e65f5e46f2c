// What the applications of the site share: their connections to the nodes, and the loop in which they work.

import { setTimeout as sleep } from 'node:timers/promises';
import type { S3Client } from '@aws-sdk/client-s3';
import { sdkClientOf } from '../cluster.ts';
import type { SeededChance } from '../seeded-chance.ts';
import { tell } from '../soak/supervised-run.ts';

/** As with the default retries of an SDK behind a name with several addresses. */
const ATTEMPTS = 3;
const RETRY_PAUSE_MS = 500;
const PAUSE_AFTER_FAILURE_MS = 3_000;
const TIMEOUT_MS = 60_000;

export interface Access {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly region: string;
  readonly caFile: string;
  readonly ca: Buffer;
}

export const statusOf = (error): number | undefined => error.$metadata?.httpStatusCode;

export function mayPass(error): boolean {
  const status = statusOf(error) ?? 503;
  return status >= 500 && status !== 507;
}

export class Gateways {
  readonly access: Access;
  readonly #addresses: () => readonly string[];
  readonly #clients = new Map<string, S3Client>();
  #turn = 0;

  constructor(access: Access, addresses: () => readonly string[]) {
    this.access = access;
    this.#addresses = addresses;
  }

  /** Without a turn, each call returns the next endpoint. */
  endpoint(turn = (this.#turn += 1)): string {
    const addresses = this.#addresses();
    return `https://${addresses[turn % addresses.length]}:8443`;
  }

  /** Resolves with the reply, whose body is in `bytes`. */
  async send(command) {
    const turn = (this.#turn += 1);
    for (let attempt = 1; ; attempt += 1) {
      try {
        return await this.sendOnce(command, turn + attempt);
      } catch (error) {
        if (attempt === ATTEMPTS || !mayPass(error)) throw error;
        await sleep(attempt * RETRY_PAUSE_MS);
      }
    }
  }

  async sendOnce(command, turn: number) {
    const abortSignal = AbortSignal.timeout(TIMEOUT_MS);
    const reply = await this.#clientOf(this.endpoint(turn)).send(command, { abortSignal });
    return { ...reply, bytes: reply.Body && Buffer.from(await reply.Body.transformToByteArray()) };
  }

  #clientOf(endpoint: string): S3Client {
    const { ca, region, accessKeyId, secretAccessKey } = this.access;
    const config = { endpoint, region, credentials: { accessKeyId, secretAccessKey }, maxAttempts: 1 };
    if (!this.#clients.has(endpoint)) this.#clients.set(endpoint, sdkClientOf(ca, config));
    return this.#clients.get(endpoint);
  }
}

/** A step may fail during an outage. An answer that is wrong goes into `wrong`, and fails the run. */
export abstract class Application {
  abstract readonly bucket: string;
  protected abstract readonly pauseMs: number;
  readonly wrong: string[] = [];
  steps = 0;
  failures = 0;
  protected readonly gateways: Gateways;
  protected readonly chance: SeededChance;
  #queue: Promise<unknown> = Promise.resolve();
  #lastFailure = '';

  constructor(gateways: Gateways, chance: SeededChance) {
    this.gateways = gateways;
    this.chance = chance;
  }

  abstract prepare(): Promise<void>;
  protected abstract step(): Promise<void>;
  protected abstract readEverything(): Promise<void>;

  /** Works until the process ends. */
  async run(): Promise<never> {
    for (;;) {
      try {
        await this.#inTurn(() => this.step());
        this.steps += 1;
        this.#lastFailure = '';
        await sleep(this.pauseMs);
      } catch (error) {
        this.failures += 1;
        if (String(error) !== this.#lastFailure) tell(`  ${this.bucket}: ${String(error).slice(0, 300)}`);
        this.#lastFailure = String(error);
        await sleep(Math.max(this.pauseMs, PAUSE_AFTER_FAILURE_MS));
      }
    }
  }

  /** Checks every acknowledged write, and rejects if one cannot be read. */
  verify(): Promise<void> {
    return this.#inTurn(() => this.readEverything());
  }

  protected noteWrong(text: string): void {
    tell(`  WRONG: ${this.bucket}: ${text}`);
    this.wrong.push(`${this.bucket}: ${text}`);
  }

  #inTurn(work: () => Promise<void>): Promise<void> {
    const done = this.#queue.then(work);
    this.#queue = Promise.allSettled([done]);
    return done;
  }
}
