// The client side of ../join-protocol.ts.
//
// Invariant: a request that contains the secret is written only to a TLS connection whose certificate the
// pinned CA has endorsed. The usual verification is off, because the machine trusts no CA yet and the
// endpoint may serve a certificate of the operator.

import { isIP } from 'node:net';
import { connect, type TLSSocket } from 'node:tls';
import { CLUSTER_VERSION } from '../../../contracts/cluster-version.ts';
import { fields, text, type Check } from '../../../contracts/stored-fields.ts';
import { invalidConfig, isPredastoreError, messageOf, PredastoreError } from '../../../base/core/errors.ts';
import { isLoopback, plainAddress } from '../../../base/core/ip-range.ts';
import { fetchText, type TextResponse } from '../../../net/outbound/http.ts';
import type { Clock } from '../../../base/platform/clock.ts';
import {
  checkReplyFields,
  endorsementFields,
  fingerprintOf,
  isEndorsed,
  JOIN_PATH,
  JOIN_REPLY_BYTES_MAX,
  joinReplyFields,
  probeReplyFields,
  sha256Of,
  type CheckReply,
  type JoinReply,
  type JoinRequest,
  type ProbeReply,
} from '../join-protocol.ts';
import { type Endpoint, type JoinToken } from '../tokens/join-token.ts';
import { CREATE_ANOTHER, timeText } from '../tokens/token-rules.ts';
import { joinHostPort } from '../../../base/core/host-port.ts';

const CONNECT_TIMEOUT_MS = 10_000;
/** The node may have to wait for an election of the metadata leader. */
const REPLY_TIMEOUT_MS = 60_000;
const ENDORSEMENT_BYTES_MAX = 16 * 1024;
const ROUNDS_MAX = 3;
/** Nodes answer 503 for some seconds while the metadata members change, as after the third join. */
const BUSY_ROUNDS_MAX = 20;
const ROUND_PAUSE_MS = 1_000;
const messageFields = fields({ message: text }, {});

export type JoinClock = Pick<Clock, 'nowMs' | 'sleep'>;
export type Machine = Omit<JoinRequest, 'v' | 'step' | 'secret'>;

interface VerifiedEndpoint {
  readonly endpoint: Endpoint;
  readonly certificateSha256: string;
  readonly localAddress: string;
}

export class JoinClient {
  readonly #token: JoinToken;
  readonly #clock: JoinClock;

  constructor(token: JoinToken, clock: JoinClock) {
    this.#token = token;
    this.#clock = clock;
  }

  /** The address from which this machine reaches the cluster. */
  localAddress(): Promise<string> {
    return this.#atAnyEndpoint(({ localAddress }) => Promise.resolve(localAddress));
  }

  check(machine: Machine): Promise<CheckReply> {
    return this.#atAnyEndpoint((verified) =>
      this.#post(verified, { ...machine, step: 'check' }, checkReplyFields),
    );
  }

  /** Has a node probe this machine. It probes only the address that asks, which is `from`. */
  async probe(endpoint: Endpoint, machine: Machine, from: string): Promise<ProbeReply> {
    return this.#post(await this.#verify(endpoint), { ...machine, step: 'probe' }, probeReplyFields, from);
  }

  /** Uses up the token. The same machine may repeat the request. */
  join(machine: Machine): Promise<JoinReply> {
    return this.#atAnyEndpoint((verified) =>
      this.#post(verified, { ...machine, step: 'join' }, joinReplyFields),
    );
  }

  /** A refusal by a verified node is final. After any other failure the next endpoint is tried. */
  async #atAnyEndpoint<T>(use: (verified: VerifiedEndpoint) => Promise<T>): Promise<T> {
    const failures = new Map<Endpoint, PredastoreError>();
    let rounds = ROUNDS_MAX;
    for (let round = 0; round < rounds; round += 1) {
      if (round > 0) await this.#clock.sleep(ROUND_PAUSE_MS);
      for (const endpoint of this.#token.endpoints) {
        try {
          return await use(await this.#verify(endpoint));
        } catch (error) {
          if (!isPredastoreError(error) || error.code === 'invalid-config') throw error;
          failures.set(endpoint, error);
          if (error.code === 'overloaded') rounds = BUSY_ROUNDS_MAX;
        }
      }
      if ([...failures.values()].every(({ retryable }) => !retryable)) break;
    }
    throw this.#explain([...failures.values()]);
  }

  #explain(failures: readonly PredastoreError[]): PredastoreError {
    const rejection = failures.find(({ code }) => code === 'peer-rejected');
    if (rejection !== undefined) return invalidConfig(rejection.message);
    const remedy = this.#token.endpoints.every(({ host }) => isLoopback(host))
      ? 'The cluster has loopback addresses, which only its own machine reaches. Check that it runs here'
      : 'Check that the nodes run and that the firewall allows their S3 port, then repeat the command';
    const reasons = failures.map(({ message }) => message).join('; ');
    return new PredastoreError('peer-unreachable', `no node of the cluster answers (${reasons}). ${remedy}.`);
  }

  async #verify(endpoint: Endpoint): Promise<VerifiedEndpoint> {
    const socket = await openConnection(endpoint);
    const certificateSha256 = certificateSha256Of(socket);
    const localAddress = plainAddress(socket.localAddress ?? '');
    const response = await this.#send(socket, endpoint);
    const name = joinHostPort(endpoint);
    if (response.status === 404) throw rejected(this.#unknownTokenText(name));
    const endorsement = documentOf(name, response, endorsementFields);
    if (!isPinned(endorsement.ca, this.#token.caSha256))
      throw rejected(`${name} belongs to another cluster than the token. ${CREATE_ANOTHER}`);
    if (!isEndorsed(certificateSha256, endorsement)) {
      const remedy = 'Connect to the node directly, without a proxy that terminates TLS';
      throw rejected(
        `${name} presents another certificate than the node's, so the token was not sent. ${remedy}.`,
      );
    }
    return { endpoint, certificateSha256, localAddress };
  }

  #unknownTokenText(name: string): string {
    const { expiresMs } = this.#token;
    if (this.#clock.nowMs() >= expiresMs)
      return `the token expired at ${timeText(expiresMs)}. ${CREATE_ANOTHER}`;
    return `${name} does not know this token: it is from another cluster, or the metadata was restored since. ${CREATE_ANOTHER}`;
  }

  async #post<T>(
    { endpoint, certificateSha256 }: VerifiedEndpoint,
    request: Omit<JoinRequest, 'v' | 'secret'>,
    check: Check<T>,
    localAddress?: string,
  ): Promise<T> {
    const name = joinHostPort(endpoint);
    const socket = await openConnection(endpoint, localAddress);
    if (certificateSha256Of(socket) !== certificateSha256) {
      socket.destroy();
      throw new PredastoreError('peer-protocol', `${name}: the certificate changed between two connections`);
    }
    const response = await this.#send(
      socket,
      endpoint,
      JSON.stringify({ v: 1, clusterVersion: CLUSTER_VERSION, secret: this.#token.secret, ...request }),
    );
    if (response.status !== 403) return documentOf(name, response, check);
    throw invalidConfig(documentOf(name, { ...response, status: 200 }, messageFields).message);
  }

  async #send(socket: TLSSocket, endpoint: Endpoint, body?: string): Promise<TextResponse> {
    const url = new URL(`https://${joinHostPort(endpoint)}${JOIN_PATH}${this.#token.id}`);
    const options = { createConnection: () => socket, timeout: REPLY_TIMEOUT_MS };
    socket.setTimeout(REPLY_TIMEOUT_MS);
    try {
      return body === undefined
        ? await fetchText(url, options, ENDORSEMENT_BYTES_MAX)
        : await fetchText(url, { ...options, method: 'POST', body }, JOIN_REPLY_BYTES_MAX);
    } finally {
      socket.destroy();
    }
  }
}

function openConnection(endpoint: Endpoint, localAddress?: string): Promise<TLSSocket> {
  const { host, port } = endpoint;
  return new Promise((resolve, reject) => {
    const name = isIP(host) === 0 ? { servername: host } : {};
    const from = localAddress === undefined ? {} : { localAddress, family: isIP(localAddress) };
    const socket = connect({
      host,
      port,
      ...name,
      ...from,
      rejectUnauthorized: false,
      timeout: CONNECT_TIMEOUT_MS,
    });
    socket.on('timeout', () => socket.destroy(new Error('no answer in time')));
    socket.on('error', (error) => {
      reject(new PredastoreError('peer-unreachable', `${joinHostPort(endpoint)}: ${reasonOf(error)}`, error));
    });
    socket.once('secureConnect', () => resolve(socket));
  });
}

function certificateSha256Of(socket: TLSSocket): string {
  return sha256Of(socket.getPeerX509Certificate()?.raw ?? '');
}

function isPinned(pem: string, caSha256: string): boolean {
  try {
    return fingerprintOf(pem) === caSha256;
  } catch {
    return false; // Text that is no certificate is not the pinned one.
  }
}

/** Errors quote nothing of the reply, which may hold keys or come from an unverified peer. */
function documentOf<T>(name: string, { status, text: body }: TextResponse, check: Check<T>): T {
  const unexpected = (what: string): PredastoreError =>
    new PredastoreError('peer-protocol', `${name}: ${what}`);
  if (status === 503)
    throw new PredastoreError('overloaded', `${name}: the node is overloaded or cannot reach the metadata`);
  if (status !== 200) throw unexpected(`HTTP status ${status}`);
  let value: unknown;
  try {
    value = JSON.parse(body);
  } catch {
    throw unexpected('the reply is not JSON');
  }
  if (check(value) !== undefined) throw unexpected('the reply is malformed');
  return value as T;
}

function rejected(message: string): PredastoreError {
  return new PredastoreError('peer-rejected', message);
}

/** If no address of a name answers, Node.js reports an error without a message that holds one for each. */
function reasonOf(error: unknown): string {
  const errors: readonly unknown[] = error instanceof AggregateError ? error.errors : [error];
  return errors.map((one) => messageOf(one).trim()).join(', ');
}
