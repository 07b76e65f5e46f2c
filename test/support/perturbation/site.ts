// Three nodes with the code 2+1, each in a network namespace, whose links and syncs can be slowed down.

import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { appendFileSync, closeSync, mkdirSync, openSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { CreateBucketCommand } from '@aws-sdk/client-s3';
import { threadTimesOf } from '../../../scripts/bench/load/thread-times.ts';
import { probeEndpoint } from '../../../src/tools/cli/local/endpoint-probe.ts';
import { NO_READ_CACHE, tomlOf } from '../cluster.ts';
import { createHost, limitLink, withRoundTrip } from '../growth/hosts.ts';
import type { Machine, Machines } from '../machines.ts';

export interface SiteOptions {
  readonly transport: string;
  readonly loadProgram: string;
  readonly delayProgram: string;
  readonly lineProgram: string;
  /** A built checkout whose programs the nodes run. */
  readonly checkout?: string;
  /** A directory that receives the logs. */
  readonly logs?: string;
  /** More variables for the nodes, as `NAME=VALUE`. */
  readonly variables: readonly string[];
}

let hosts = 0;

export class SiteNode {
  readonly id: number;
  readonly host = (hosts += 1);
  readonly machine: Machine;
  /** Runs a program in the node's network. */
  readonly prefix: readonly string[];
  readonly #delayFile: string;

  constructor(machines: Machines, { delayProgram, checkout, variables }: SiteOptions) {
    const { address, prefix } = createHost(this.host);
    this.id = machines.all.length + 1;
    this.prefix = prefix;
    this.#delayFile = join(machines.directory, `delay-${this.id}`);
    writeFileSync(this.#delayFile, '');
    this.machine = machines.add({
      address,
      prefix: [...prefix, delayProgram, this.#delayFile, 'env', ...variables],
    });
    this.machine.release = checkout;
  }

  writeConfigFile(name: string, content: string | Buffer): void {
    mkdirSync(this.machine.configDir, { recursive: true });
    writeFileSync(join(this.machine.configDir, name), content, { mode: 0o600 });
  }

  delaySyncs(ms: number): void {
    truncateSync(this.#delayFile, ms);
  }

  /** The CPU time of `s3d` and of its NATS server. */
  async cpuMs(): Promise<number[]> {
    const pids = await this.machine.pids();
    return pids.map((pid) => [...threadTimesOf(pid).values()].reduce((sum, { us }) => sum + us / 1000, 0));
  }

  /** Whether the node answers its readiness probe with a refusal. */
  async isUnready(): Promise<boolean> {
    return (await this.#probe('/-/readyz')).status === 503;
  }

  /** The sum of the series of a metric that have all of the `labels`. */
  async metric(name: string, ...labels: string[]): Promise<number> {
    const { status, body, reason } = await this.#probe('/-/metrics');
    assert(status === 200, `node ${this.id} gave no metrics: ${reason ?? status}`);
    return [...body.matchAll(new RegExp(`^predastore_${name}(?:\\{.*\\})? (\\S+)$`, 'gm'))]
      .filter(([line]) => labels.every((label) => line.includes(label)))
      .reduce((sum, [, value]) => sum + Number(value), 0);
  }

  #probe(path: string) {
    const { endpoint, access } = this.machine;
    return probeEndpoint({ endpoint, path, ca: [access.ca], names: [] });
  }
}

export class Site {
  readonly options: SiteOptions;
  readonly nodes: readonly SiteNode[];
  /** Those of `predastore client-key`. */
  clientVariables = {};
  readonly #machines: Machines;

  constructor(machines: Machines, options: SiteOptions) {
    this.options = options;
    this.nodes = Array.from({ length: 3 }, () => new SiteNode(machines, options));
    this.#machines = machines;
  }

  /** Starts all nodes from one file, which is much faster than `init` and `join`. */
  async start(): Promise<void> {
    const shape = { nodes: 3, dataShards: 2, parityShards: 1, s3: NO_READ_CACHE };
    const tables = tomlOf(shape, (id) => this.nodes[id - 1].machine.address);
    const key = randomBytes(32);
    for (const node of this.nodes) {
      node.writeConfigFile('cluster.toml', `transport = "${this.options.transport}"\n${tables}`);
      node.writeConfigFile('encryption.key', key);
      node.writeConfigFile(
        'environment',
        `PREDASTORE_NODE=${node.id}\nPREDASTORE_BASE_PATH=${node.machine.dataDir}\n`,
      );
      this.#follow(join(node.machine.dataDir, 's3d.log'), `s3d-${node.id}.log`);
      this.#follow(join(node.machine.nodeDir, 'nats/nats.log'), `nats-${node.id}.log`);
    }
    await Promise.all(this.nodes.map(({ machine }) => machine.start()));
    const [{ machine }] = this.nodes;
    const [ca, clientKey] = await Promise.all([
      machine.predastore('ca'),
      machine.json('client-key', join(machine.directory, 'client.nk')),
    ]);
    assert(ca.code === 0, ca.stderr);
    this.clientVariables = clientKey.environment;
    for (const node of this.nodes) node.writeConfigFile('ca.pem', ca.stdout);
    await this.settle();
    await machine.s3().send(new CreateBucketCommand({ Bucket: 'bench' }));
  }

  limitLinks(mbit: number): void {
    for (const { host } of this.nodes) limitLink(host, mbit);
  }

  withRoundTrip<T>(ms: number, work: () => Promise<T>): Promise<T> {
    const numbers = this.nodes.map(({ host }) => host);
    return withRoundTrip(this.options.lineProgram, numbers, ms, work);
  }

  /** Waits until every node is ready and has all its shards. */
  async settle(): Promise<void> {
    await this.nodes[0].machine.json('status', '--wait', '--timeout', '120s');
  }

  /** The first word of the verdict, and the roles in the metadata stream. */
  async status(): Promise<{ verdict: string; leader?: SiteNode; follower: SiteNode }> {
    const { stdout } = await this.nodes[0].machine.predastore('status', '--json');
    const { summary, nodes } = JSON.parse(stdout);
    const leaderId = nodes.find(({ status }) => status?.is_leader)?.node;
    return {
      verdict: summary.split(/\W/)[0],
      leader: this.nodes.find(({ id }) => id === leaderId),
      follower: this.nodes.findLast(({ id }) => id !== leaderId),
    };
  }

  /** How often a node has declared another one down. */
  async downs(): Promise<number> {
    const logs = await Promise.all(this.nodes.map(({ machine }) => machine.log()));
    return logs.join('').split('"msg":"node is down').length - 1;
  }

  /** Appends to a file among the kept logs. */
  record(name: string, text: string): void {
    if (this.options.logs !== undefined) appendFileSync(join(this.options.logs, name), text);
  }

  close(): Promise<void> {
    return this.#machines.close();
  }

  /** Copies a log as it grows, so that an interrupted run keeps it too. `tail` ends with the namespace. */
  #follow(file: string, name: string): void {
    if (this.options.logs === undefined) return;
    mkdirSync(this.options.logs, { recursive: true });
    const copy = openSync(join(this.options.logs, name), 'w');
    spawn('tail', ['-F', '-s', '0.2', '-n', '+1', file], { stdio: ['ignore', copy, 'ignore'] }).unref();
    closeSync(copy);
  }
}
