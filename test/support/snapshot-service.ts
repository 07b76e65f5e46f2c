// The snapshot operations and schedulers of two nodes, over real metadata on one nats-server. Tests set the
// clocks, and step the schedulers.

import { parseIdentityPolicy } from '../../src/auth/policy/document.ts';
import { SessionTokens } from '../../src/auth/sessions/session-tokens.ts';
import { Sessions } from '../../src/auth/sessions/sessions.ts';
import { createBucketStore } from '../../src/objects/buckets/stored-buckets.ts';
import { snapshotParts } from '../../src/features/snapshots/start-snapshots.ts';
import { systemClock } from '../../src/base/platform/clock.ts';
import { silentLogger } from '../../src/base/platform/log.ts';
import { noMetrics } from '../../src/base/platform/metrics.ts';
import { systemRandom } from '../../src/base/platform/random.ts';
import { ScheduleRunner } from '../../src/features/snapshots/schedule-runner.ts';
import { LOCK_DAYS_MAX } from '../../src/contracts/snapshot-schedules.ts';
import { MetadataPlanes } from './metadata-planes.ts';
import { someObject } from './sample-records.ts';
import { startNats } from './nats-server.ts';
import { REGION, ServiceBench } from './service-bench.ts';
import { openGate, timeOf } from './open-gate.ts';

export const START_MS = Date.parse('2030-01-01T00:00:00Z');

export class SnapshotService {
  /** For the ARN of a rotated key, that of the key which replaced it. */
  readonly successors = new Map();
  nodes = [];
  /** The trusted time, and the clock of every node without `skewMs`. */
  nowMs = START_MS;
  /** Policy texts by principal ARN. */
  policies = new Map();
  /** The error codes that the schedulers have counted. */
  failures = [];
  gate = openGate({ nowMs: () => this.nowMs });
  #planes = new MetadataPlanes();
  #nats;
  #accounts = 0;

  async start() {
    this.#nats = await startNats();
    for (const id of [1, 2])
      this.nodes.push(this.#node((await this.#planes.open(this.#nats.urls, id)).plane));
  }

  async stop() {
    await Promise.all(this.nodes.map(({ scheduler }) => scheduler.stop()));
    await this.#planes.closeAll();
    await this.#nats.stop();
  }

  #node(plane) {
    const node = { plane, skewMs: 0, wake: undefined, onIdle: undefined };
    node.snapshots = {
      ...snapshotParts(plane),
      completenessProblem: () => undefined,
    };
    const clock = { nowMs: () => this.nowMs };
    const tokens = new SessionTokens(Buffer.alloc(32), clock);
    node.sessions = new Sessions({
      tokens,
      tables: plane,
      clock,
      random: systemRandom,
      logger: silentLogger,
    });
    const parts = {
      sessions: node.sessions,
      userKeys: {
        successorOf: (_account, arn) => this.successors.get(arn),
        refuseAsPrincipals: () => undefined,
      },
      buckets: createBucketStore({ metadata: plane, clock: systemClock, random: systemRandom }),
      view: plane.buckets,
      snapshots: node.snapshots,
      // Tests of this service restore no key.
      restorer: { forecastQuotas: async ({ growth }) => ({ refusals: new Map(), growth }) },
      identities: { identityOf: (accountId, arn) => this.#identity(accountId, arn) },
      accounts: { principalOf: () => undefined, accountOf: () => undefined, displayNameOf: String },
      region: REGION,
      nowMs: () => this.nowMs + node.skewMs,
      time: timeOf(clock),
      gate: this.gate,
    };
    const sleep = (_delayMs, signal) =>
      new Promise((resolve) => {
        node.wake = resolve;
        signal.onabort = resolve;
        node.onIdle?.();
      });
    const metrics = {
      ...noMetrics,
      counter: () => ({ add: (_amount, { code }) => this.failures.push(code) }),
    };
    node.bench = new ServiceBench(parts);
    node.parts = node.bench.parts;
    node.scheduler = new ScheduleRunner(node.parts, {
      clock: { sleep, nowMs: () => this.nowMs, monotonicMs: () => this.nowMs },
      logger: silentLogger,
      metrics,
    });
    return node;
  }

  #identity(accountId, arn) {
    if (!this.policies.has(arn)) return undefined;
    const caller = { accountId, arns: [arn], actsAsAccount: false };
    return { caller, policies: [parseIdentityPolicy(this.policies.get(arn))] };
  }

  /** Changes the configured limit of locks. */
  limitLocks(days = LOCK_DAYS_MAX) {
    for (const node of this.nodes) {
      node.parts.maxSnapshotLockDays = days;
      node.bench = new ServiceBench(node.parts);
    }
  }

  /** Moves the time, and lets the schedulers look once, concurrently. */
  async tick(byMs = 0, nodes = this.nodes) {
    this.nowMs += byMs;
    await Promise.all(nodes.map(({ plane }) => plane.buckets.list()));
    const looks = nodes.map((node) => new Promise((resolve) => (node.onIdle = resolve)));
    for (const node of nodes) node.wake();
    await Promise.all(looks);
  }

  /** Returns `ask(operation, request, node)`. */
  caller(asked) {
    return async (name, request = {}, node = 0) =>
      (await this.nodes[node].bench.ask(name, request, asked)).result;
  }

  operator(Account) {
    const ask = this.caller({ account: undefined });
    return async (name, request = {}) =>
      (await ask('AdminSnapshots', { ...(Account && { Account }), [name]: request }))[name];
  }

  /** A new account with the buckets `a` and `b`. `key(policy)` makes a caller with that policy. */
  async tenant() {
    this.#accounts += 1;
    const account = String(100_000_000_000 + this.#accounts);
    const ask = this.caller({ account });
    const [a, b] = [`a-${account}`, `b-${account}`];
    for (const Bucket of [a, b]) await ask('CreateBucket', { Bucket });
    const key = (policy, origin) => {
      const principalArn = `arn:aws:iam::${account}:user/key${this.policies.size}`;
      this.policies.set(principalArn, policy);
      return Object.assign(this.caller({ account, principalArn, origin }), { principalArn });
    };
    return { account, ask, a, b, key };
  }

  /** Commits a record of this size, or deletes the key. */
  async write(bucket, key, size) {
    const { plane } = this.nodes[0];
    const address = { bucketId: (await plane.buckets.get(bucket)).record.id, key };
    if (size === undefined) await plane.objects.remove(address, '', 'any');
    else await plane.objects.put(address, someObject({ size }), 'any');
  }
}

export const allowing = (Action, Resource = '*') =>
  JSON.stringify({ Statement: [{ Effect: 'Allow', Action, Resource }] });
