// The client that loads slow links and disks (slowness.ts). It writes each key once, so it needs no history.
// A request may fail only with SlowDown, and only before its body is sent. It is then repeated.

import type { SigningIdentity } from '../../../../src/auth/signer.ts';
import { INLINE_BODY_BYTES_MAX } from '../../../../src/base/core/limits.ts';
import { systemClock } from '../../../../src/base/platform/clock.ts';
import { DEGRADED_WRITE } from './caller.ts';
import { httpsRequest, type HttpsAnswer } from './https-request.ts';
import { ACCOUNTS, type World } from './world.ts';

const [account] = ACCOUNTS;
const RETRY_MS = 1_000;

/** A request takes this route, or goes over HTTPS to the address of a machine. */
export const NATS = 'NATS';

export class Load {
  readonly #world: World;
  readonly #note: (text: string) => void;
  #bucket = '';
  #identity: SigningIdentity | undefined;

  constructor(world: World, note: (text: string) => void) {
    this.#world = world;
    this.#note = note;
  }

  async begin(): Promise<void> {
    const world = this.#world;
    this.#bucket = world.newName('load');
    await world.ask('CreateBucket', { Bucket: this.#bucket }, { account });
    const { reply } = await world.ask('AdminCreateKey', { account, name: this.#bucket }, {});
    const { access_key_id: accessKeyId, secret_access_key: secretAccessKey } = reply!;
    this.#identity = { region: 'us-east-1', accessKeyId, secretAccessKey };
  }

  /** Stores at least so many bytes. Returns the size of the object, which is also its key. */
  async put(route: string, leastBytes: number): Promise<number> {
    const body = this.#world.contents.create(leastBytes);
    await this.#require(route, body.length, body);
    return body.length;
  }

  /** Returns how long it took. */
  async get(route: string, size: number): Promise<number> {
    const beganMs = performance.now();
    const { bytes, failure } = await this.#require(route, size);
    if (failure === undefined && bytes?.equals(this.#world.contents.bytesOf(size)) !== true)
      this.#world.report({ by: `GET ${size} via ${route}` }, 'it has wrong bytes');
    return performance.now() - beganMs;
  }

  async isReady(address: string): Promise<boolean> {
    return (await httpsRequest(this.#identity!, address, '/-/readyz')).failure === undefined;
  }

  async #require(route: string, size: number, body?: Buffer): Promise<HttpsAnswer> {
    const by = `${body ? 'PUT' : 'GET'} ${size} via ${route}`;
    for (const beganMs = performance.now(); ; await systemClock.sleep(RETRY_MS)) {
      const answer = await (route === NATS
        ? this.#overNats(String(size), body)
        : httpsRequest(this.#identity!, route, `/${this.#bucket}/${size}`, { body }));
      const { failure, hasSentBody, headers = {} } = answer;
      const success = DEGRADED_WRITE in headers ? `ok with ${DEGRADED_WRITE}` : 'ok';
      this.#note(`${by} after ${Math.round(performance.now() - beganMs)} ms: ${failure ?? success}`);
      if (failure?.startsWith('SlowDown') === true && !hasSentBody) continue;
      if (failure !== undefined) this.#world.report({ by }, `it fails through load alone: ${failure}`);
      return answer;
    }
  }

  async #overNats(Key: string, body: Buffer | undefined): Promise<HttpsAnswer> {
    let hasSentBody = false;
    // A short body is part of its request.
    const onBodyRead = () => (hasSentBody = body!.length > INLINE_BODY_BYTES_MAX);
    const { error, bytes } = await this.#world.ask(
      body === undefined ? 'GetObject' : 'PutObject',
      { Bucket: this.#bucket, Key },
      { account, body, onBodyRead },
    );
    return { failure: error && `${error.code} ${error.message}`, bytes, hasSentBody };
  }
}
