// The store that goes back in time, with a second site and a webhook receiver that do not.

import { randomBytes } from 'node:crypto';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import * as sdk from '@aws-sdk/client-s3';
import { STSClient } from '@aws-sdk/client-sts';
import { Limiter } from '../../../src/base/platform/limiter.ts';
import { documentedSections } from '../documented-commands.ts';
import type { Machine, Outcome } from '../machines.ts';
import { Deployment, WAIT_MS } from '../recovery/deployment.ts';
import { untilValue } from '../until.ts';
import { WebhookReceiver } from '../webhook-receiver.ts';

/** The clients and the command line of one site. */
export class Site {
  readonly machine: Machine;
  /** The key with which the other site writes replicas here. */
  readonly #replicationKey = { id: `PDSK${randomBytes(8).toString('hex').toUpperCase()}`, file: '' };
  /** All rows work at once, and their commands would otherwise take the CPU from the nodes. */
  readonly #commands = new Limiter(3, Infinity);
  /**
   * A node closes a connection whose TLS handshake takes 10 s, which the client reports as "socket hang up". On
   * a busy machine, the test process stalls for that long if all rows connect at once.
   */
  readonly #calls = new Limiter(4, Infinity);
  readonly #s3: sdk.S3Client;

  constructor(machine: Machine) {
    this.machine = machine;
    this.#s3 = machine.s3();
    this.#replicationKey.file = join(machine.directory, 'replication.secret');
    writeFileSync(this.#replicationKey.file, randomBytes(20).toString('hex'), { mode: 0o600 });
  }

  call(name: string, input: object, credentials?) {
    const client = credentials === undefined ? this.#s3 : this.machine.s3(1, credentials);
    return this.#send(client, new sdk[`${name}Command`](input));
  }

  sts(command) {
    const { requestHandler, credentials, region } = this.#s3.config;
    const { endpoint } = this.machine;
    return this.#send(
      new STSClient({ requestHandler, credentials, region, endpoint, maxAttempts: 1 }),
      command,
    );
  }

  /** Repeats a request only for the status 503, with which a node asks for that. */
  async #send(client, command) {
    const attempt = () =>
      this.#calls
        .run(() => client.send(command))
        .then(
          (reply) => ({ reply }),
          (error) => ({ error }),
        );
    const { reply, error } = await untilValue(
      attempt,
      (outcome) => outcome.error?.$metadata?.httpStatusCode !== 503,
      WAIT_MS,
    );
    if (error !== undefined) throw error;
    return reply;
  }

  /** Runs `predastore` with these words, whatever its exit code. */
  attempt(words: string): Promise<Outcome> {
    return this.#commands.run(() => this.machine.predastore(...words.split(' ')));
  }

  /** Resolves with the output. Throws unless the command succeeds. */
  async run(words: string): Promise<string> {
    const { code, stdout, stderr } = await this.attempt(words);
    if (code !== 0) throw new Error(`predastore ${words} exited with ${code}: ${stdout}${stderr}`);
    return stdout;
  }

  async json(words: string) {
    return JSON.parse(await this.run(`${words} --json`));
  }

  /** It gets an object, because only a bucket with objects returns from the shards. */
  async addBucket(Bucket: string, { isVersioned = false, hasLocks = false } = {}): Promise<void> {
    await this.call('CreateBucket', { Bucket, ...(hasLocks && { ObjectLockEnabledForBucket: true }) });
    if (isVersioned) await this.enableVersioning(Bucket);
    await this.put(Bucket, 'first');
  }

  enableVersioning(Bucket: string) {
    return this.call('PutBucketVersioning', { Bucket, VersioningConfiguration: { Status: 'Enabled' } });
  }

  put(Bucket: string, Key: string, more = {}) {
    return this.call('PutObject', { Bucket, Key, Body: Key, ...more });
  }

  /** Undefined if the object does not exist. */
  async content(Bucket: string, Key: string): Promise<string | undefined> {
    return (await this.find('GetObject', { Bucket, Key }))?.Body.transformToString();
  }

  /** Like `call`, but resolves with undefined for the status 404. */
  async find(name: string, input: object) {
    try {
      return await this.call(name, input);
    } catch (error) {
      if ((error as sdk.S3ServiceException).$metadata?.httpStatusCode === 404) return undefined;
      throw error;
    }
  }

  /** Polls the change feed, for which the SDK has no command. Resolves with the position of a listing. */
  async feed(Bucket: string, since?: string): Promise<string> {
    const command = new sdk.ListObjectsV2Command({ Bucket });
    let position = '';
    const asPoll = (next) => async (call) => {
      if (since !== undefined) call.request.query = { watch: '', since };
      const result = await next(call);
      position = result.response.headers['x-predastore-position'];
      return result;
    };
    command.middlewareStack.add(asPoll, { step: 'build' });
    await this.#send(this.#s3, command);
    return position;
  }

  async addReplicationKey(): Promise<void> {
    const { id, file } = this.#replicationKey;
    await this.run(`key add --bucket * --replication --id ${id} --secret-file ${file}`);
  }

  async addSite(name: string, destination: Site): Promise<void> {
    const { endpoint, configDir } = destination.machine;
    const { id, file } = destination.#replicationKey;
    await this.run(
      `replication site add ${name} --endpoint ${endpoint} --site-ca ${join(configDir, 'ca.pem')} ` +
        `--access-key-id ${id} --secret-file ${file} --account 000000000000`,
    );
  }

  /** Installs the rule of the guide for the site with this name. */
  replicate(Bucket: string, name: string, destination = Bucket) {
    const block = documentedSections('replication.md').get('Set up')!.at(-1)!;
    const rule = /'(\{.*\})'/s.exec(block)![1]!.replace(':centre::photos', `:${name}::${destination}`);
    return this.call('PutBucketReplication', { Bucket, ReplicationConfiguration: JSON.parse(rule) });
  }
}

export class Store {
  readonly deployment: Deployment;
  readonly receiver = new WebhookReceiver();
  /** It knows `there` as the site "there". */
  here!: Site;
  /** It knows `here` as the site "here". */
  there!: Site;
  /** What `predastore recovery status` printed before the operator did anything else. */
  report = '';
  /** The output of the commands with which the guide accepts a recovery, if one of them failed. */
  refusal: string | undefined;

  constructor(deployment: Deployment) {
    this.deployment = deployment;
  }

  /** Where the operator keeps copies, outside the data directories. */
  get shelf(): string {
    return join(this.deployment.first.directory, 'copies');
  }

  async setUp({ machines = 1, hasSecondDisk = false }): Promise<void> {
    const { deployment } = this;
    const [first, other] = [deployment.newMachine(), deployment.newMachine()];
    await Promise.all([first.init(), other.init(), this.receiver.start()]);
    deployment.members.push(first);
    mkdirSync(this.shelf);
    [this.here, this.there] = [new Site(first), new Site(other)];
    while (deployment.members.length < machines) {
      await deployment.addMachine();
      await deployment.health();
    }
    if (machines > 1) await this.here.run('rs set 2+1 --wait');
    if (hasSecondDisk) {
      deployment.disks.push(deployment.mountPoints);
      await this.here.run(`disk add ${deployment.mountPoints} --parity`);
      await this.here.run('rs set 1+1 --wait');
    }
    await this.there.addReplicationKey();
    await this.connectSites();
    await this.there.addSite('here', this.here);
  }

  /** Creates what this store needs to replicate in both directions. */
  async connectSites(): Promise<void> {
    await Promise.all([this.here.addReplicationKey(), this.here.addSite('there', this.there)]);
  }

  /** "Accept the recovery". If the store refuses that, the operator insists, so that the other rows go on. */
  async accept(): Promise<void> {
    for (const block of documentedSections('recovery.md').get('Accept the recovery')!) {
      const { code, stdout, stderr } = await this.here.machine.run(['sh', '-ec', `${block.trim()} --yes`]);
      if (code !== 0) this.refusal = `${this.refusal ?? ''}${block}${stdout}${stderr}`;
    }
    if (this.refusal !== undefined) await this.here.run('recovery accept --keep-uploads --yes');
  }

  async close(): Promise<void> {
    await Promise.all([this.deployment.close(), this.receiver.stop()]);
  }
}
