// A store of two machines without parity and a second site, in three states that no command may take for success.

import { cpSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Site } from '../going-back/store.ts';
import { Machines, type Machine } from '../machines.ts';
import { until } from '../until.ts';
import { WebhookReceiver } from '../webhook-receiver.ts';

export const STATES = ['empty', 'sealed', 'lost'] as const;
export type State = (typeof STATES)[number];

export const WAIT_MS = 120_000;
/** So many that each machine has some. */
const KEYS = Array.from({ length: 20 }, (_, at) => `key-${at}`);
const GOOD = 'good';
const BAD = 'x'.repeat(70_000);

/**
 * The bucket that is named like a state has the objects in that state, and a rule that has yet to replicate them.
 * So has the snapshot of `STATE-restored`. Good copies of the same keys are in that bucket, in `STATE-copy`, in the
 * directory `STATE`, and in the bucket `STATE` of the second site.
 */
export class Scenes {
  readonly receiver = new WebhookReceiver();
  here!: Site;
  there!: Site;
  second!: Machine;
  #machines!: Machines;

  async setUp(): Promise<void> {
    this.#machines = await Machines.create();
    const [first, second, other] = [this.#machines.add(), this.#machines.add(), this.#machines.add()];
    await Promise.all([first.init(), other.init(), this.receiver.start()]);
    await second.join(first, '--no-parity');
    [this.here, this.there, this.second] = [new Site(first), new Site(other), second];
    await Promise.all([this.here.addReplicationKey(), this.there.addReplicationKey()]);
    await this.here.addSite('there', this.there);
    await this.here.run(`webhook add hook --url ${this.receiver.url} --account 000000000000`);
  }

  path(name: string): string {
    return join(this.here.machine.directory, name);
  }

  async enter(state: State): Promise<void> {
    const { here, there } = this;
    const keys = state === 'empty' ? [] : KEYS;
    const putAll = (site, Bucket, more) => Promise.all(keys.map((key) => site.put(Bucket, key, more)));
    for (const Bucket of [state, `${state}-copy`, `${state}-restored`])
      await here.call('CreateBucket', { Bucket });
    for (const Bucket of [state, `${state}-replica`]) await there.call('CreateBucket', { Bucket });
    await Promise.all([here.enableVersioning(state), there.enableVersioning(`${state}-replica`)]);
    mkdirSync(this.path(state));
    for (const key of keys) writeFileSync(join(this.path(state), key), GOOD);
    await Promise.all([putAll(here, `${state}-copy`, { Body: GOOD }), putAll(there, state, { Body: GOOD })]);
    if (state !== 'empty') {
      await here.run('replication pause');
      await here.replicate(state, 'there', `${state}-replica`);
    }
    const write = async (more = {}) => {
      for (const Bucket of [state, `${state}-restored`])
        await putAll(here, Bucket, { Body: BAD, StorageClass: 'STANDARD_IA', ...more });
      await here.run(`snapshot add --bucket ${state}-restored --name ${state}`);
    };
    await {
      empty: write,
      sealed: () => this.#underDisabledKey(write),
      lost: () => this.#withLostShards(write),
    }[state]();
    await putAll(here, `${state}-restored`, { Body: GOOD });
    await here.run('replication resume');
  }

  async #underDisabledKey(write): Promise<void> {
    await this.here.run('kms add --alias sealed');
    await write({ ServerSideEncryption: 'aws:kms', SSEKMSKeyId: 'alias/sealed' });
    const ApplyServerSideEncryptionByDefault = { SSEAlgorithm: 'aws:kms', KMSMasterKeyID: 'alias/sealed' };
    const ServerSideEncryptionConfiguration = { Rules: [{ ApplyServerSideEncryptionByDefault }] };
    await this.here.call('PutBucketEncryption', { Bucket: 'sealed', ServerSideEncryptionConfiguration });
    await this.here.run('kms disable alias/sealed');
  }

  async #withLostShards(write): Promise<void> {
    const segments = ({ nodeDir }: Machine) => join(nodeDir, 'segments');
    const saved = ({ directory }: Machine) => join(directory, 'segments');
    const copy = (from, to) => cpSync(from, to, { recursive: true, preserveTimestamps: true });
    await this.whileStopped((machine) => copy(segments(machine), saved(machine)));
    await write();
    await this.whileStopped((machine) => {
      rmSync(segments(machine), { recursive: true });
      copy(saved(machine), segments(machine));
    });
    await until(async () => (await this.here.attempt('status')).stdout.includes('Data lost'), WAIT_MS);
  }

  async whileStopped(step: (machine: Machine) => unknown, machines = [this.here.machine, this.second]) {
    await Promise.all(machines.map((machine) => machine.stop()));
    for (const machine of machines) await step(machine);
    await Promise.all(machines.map((machine) => machine.start()));
  }

  /** The good copies that no longer have their content. */
  async damagedCopies(state: State): Promise<string[]> {
    const places = {
      copy: (key) => this.here.content(`${state}-copy`, key),
      restored: (key) => this.here.content(`${state}-restored`, key),
      imported: (key) => this.there.content(state, key),
      file: async (key) => readFileSync(join(this.path(state), key), 'utf8'),
    };
    const checks = Object.entries(places).flatMap(([place, read]) =>
      (state === 'empty' ? [] : KEYS).map(async (key) =>
        (await read(key)) === GOOD ? [] : `${place} ${key}`,
      ),
    );
    return (await Promise.all(checks)).flat();
  }

  /** Enables the KMS key again. Resolves with whether its objects have outlasted the commands that succeeded. */
  async unseal(): Promise<boolean> {
    await this.here.run('kms enable alias/sealed');
    await this.here.call('DeleteBucketReplication', { Bucket: 'sealed' });
    const texts = await Promise.all(KEYS.map((key) => this.here.content('sealed', key)));
    return texts.every((text) => text === BAD);
  }

  async close(): Promise<void> {
    await Promise.all([this.#machines.close(), this.receiver.stop()]);
  }
}
