// The rows for what a recovery could do to systems that have not gone back: a second site, the receiver of a
// webhook, and the source of an import.

import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { until } from '../until.ts';
import { eventsOf, notify, WAIT_MS } from './identities.ts';
import { heldAs, reportedAs, safeUnless, type Row } from './row.ts';
import type { Site, Store } from './store.ts';

/** Long enough for a replica or an event to arrive if nothing holds it. */
const SILENCE_MS = 8_000;
/** A replica of this size travels in parts. */
const LARGE_BYTES = 9 << 20;

async function addAtBothSites({ here, there }: Store, Bucket: string): Promise<void> {
  for (const site of [here, there]) {
    await site.call('CreateBucket', { Bucket });
    await site.enableVersioning(Bucket);
  }
  await here.put(Bucket, 'first');
}

const arrival = (site: Site, Bucket: string, Key: string) =>
  until(async () => (await site.content(Bucket, Key)) !== undefined, WAIT_MS);

const caughtUp = (site: Site, name: string) =>
  until(() => site.run(`replication status --caught-up --site ${name}`).then(() => true), WAIT_MS);

const hasRule = async (site: Site, Bucket: string) =>
  (await site.find('GetBucketReplication', { Bucket })) !== undefined;

export const OTHER_SYSTEMS: Readonly<Record<string, Row>> = {
  'the replicas that another site has sent': {
    covers: ['feature replication'],
    expected: 'safe',
    async *run(store) {
      const { here, there } = store;
      const Bucket = 'inbound';
      const isDeleted = async () => (await here.content(Bucket, 'deleted')) === undefined;
      await addAtBothSites(store, Bucket);
      await there.replicate(Bucket, 'here');
      await there.put(Bucket, 'deleted');
      await arrival(here, Bucket, 'deleted');
      yield 'saved';
      // No shard records a delete marker.
      await there.call('DeleteObject', { Bucket, Key: 'deleted' });
      await there.put(Bucket, 'later');
      await until(isDeleted, WAIT_MS);
      await caughtUp(there, 'here');
      yield 'went back';
      yield 'accepted';
      await caughtUp(there, 'here');
      const isComplete = (await isDeleted()) && (await here.content(Bucket, 'later')) === 'later';
      return safeUnless(!isComplete, 'the other site says that it has caught up, but versions are missing');
    },
  },
  'a replica that arrived in parts': {
    covers: ['feature replication'],
    expected: 'safe',
    async *run(store, source) {
      const { here, there } = store;
      const Bucket = 'two-way';
      await addAtBothSites(store, Bucket);
      await Promise.all([here.replicate(Bucket, 'there'), there.replicate(Bucket, 'here')]);
      yield 'saved';
      // With a backlog, the parts arrive after the time of the delete marker.
      await there.run('replication pause');
      await there.put(Bucket, 'withdrawn', { Body: Buffer.alloc(LARGE_BYTES) });
      await there.call('DeleteObject', { Bucket, Key: 'withdrawn' });
      await there.run('replication resume');
      await caughtUp(there, 'here');
      yield 'went back';
      if (source === 'shards') await here.replicate(Bucket, 'there');
      yield 'accepted';
      await Promise.all([caughtUp(there, 'here'), caughtUp(here, 'there')]);
      const found = await Promise.all([here, there].map((site) => site.content(Bucket, 'withdrawn')));
      return safeUnless(
        found.some((content) => content !== undefined),
        'a deleted object has returned',
      );
    },
  },
  'the progress of replication from here': {
    covers: ['feature replication'],
    expected: 'safe',
    except: { shards: 'reported' },
    async *run(store) {
      const { here, there } = store;
      const Bucket = 'outbound';
      await addAtBothSites(store, Bucket);
      await here.replicate(Bucket, 'there');
      await arrival(there, Bucket, 'first');
      yield 'saved';
      await here.put(Bucket, 'later');
      await arrival(there, Bucket, 'later');
      yield 'went back';
      if (!(await hasRule(here, Bucket))) return reportedAs(store, /without their settings/);
      await here.put(Bucket, 'after the recovery');
      yield 'accepted';
      await caughtUp(here, 'there');
      const found = await Promise.all(
        ['later', 'after the recovery'].map((key) => there.content(Bucket, key)),
      );
      return safeUnless(found.includes(undefined), 'the other site lacks an object');
    },
  },
  'a removed replication rule': {
    covers: ['setting replication', 'record site.', 'record replication-pause'],
    expected: 'held',
    except: { shards: 'safe' },
    async *run(store) {
      const { here, there } = store;
      const Bucket = 'no-longer-replicated';
      await addAtBothSites(store, Bucket);
      await here.replicate(Bucket, 'there');
      await arrival(there, Bucket, 'first');
      yield 'saved';
      await here.call('DeleteBucketReplication', { Bucket });
      yield 'went back';
      if (!(await hasRule(here, Bucket))) return 'safe';
      await here.put(Bucket, 'private');
      await sleep(SILENCE_MS);
      if ((await there.content(Bucket, 'private')) !== undefined) return 'it sends before the acceptance';
      yield 'accepted';
      await arrival(there, Bucket, 'private');
      return heldAs(store, new RegExp(`replication waits.*${Bucket}`, 's'));
    },
  },
  'a removed webhook': {
    covers: ['record webhook.', 'setting notification', 'feature webhooks'],
    expected: 'held',
    except: { shards: 'safe' },
    async *run(store) {
      const { here } = store;
      const Bucket = 'no-longer-notified';
      const isSent = () => eventsOf(store, Bucket).some(({ key }) => key === 'private');
      await here.addBucket(Bucket);
      await notify(store, Bucket);
      yield 'saved';
      await here.run(`webhook remove ${Bucket}`);
      yield 'went back';
      // The text of the list also names a bucket whose webhook is gone.
      const { webhooks } = JSON.parse((await here.attempt('webhook list --json')).stdout);
      if (!webhooks.some(({ name }) => name === Bucket)) return 'safe';
      await here.put(Bucket, 'private');
      await sleep(SILENCE_MS);
      if (isSent()) return 'it sends before the acceptance';
      yield 'accepted';
      await until(isSent, WAIT_MS);
      return heldAs(store, new RegExp(`^Webhooks.*${Bucket}`, 's'));
    },
  },
  'a policy that an import has removed': {
    covers: [],
    expected: 'safe',
    async *run({ here, there, shelf }) {
      const Bucket = 'imported';
      const { accessKeyId, secretAccessKey, region } = there.machine.access;
      const { endpoint, configDir } = there.machine;
      const runImport = (flags = '') =>
        here.machine.run(
          ['sh', '-e'],
          `AWS_ACCESS_KEY_ID=${accessKeyId} AWS_SECRET_ACCESS_KEY='${secretAccessKey}' predastore import ` +
            `--from ${endpoint} --from-ca ${join(configDir, 'ca.pem')} --region ${region} --bucket ${Bucket} ` +
            `--state ${join(shelf, 'journal')} ${flags}`,
        );
      const isPublic = async () => (await here.find('GetBucketPolicy', { Bucket })) !== undefined;
      const grant = { Effect: 'Allow', Principal: '*', Action: 's3:GetObject' };
      const Statement = [{ ...grant, Resource: `arn:aws:s3:::${Bucket}/*` }];
      await there.addBucket(Bucket);
      await there.call('PutBucketPolicy', {
        Bucket,
        Policy: JSON.stringify({ Version: '2012-10-17', Statement }),
      });
      const first = await runImport();
      if (!(await isPublic())) return `the import has not copied the policy: ${first.stdout}${first.stderr}`;
      yield 'saved';
      await there.call('DeleteBucketPolicy', { Bucket });
      const second = await runImport();
      if (await isPublic()) return `the import has not removed the policy: ${second.stdout}${second.stderr}`;
      yield 'went back';
      yield 'accepted';
      const { code, stdout, stderr } = await runImport('--delete --recheck-tags');
      const isListed = code === 1 && `${stdout}${stderr}`.includes('policy');
      return safeUnless((await isPublic()) && !isListed, `the bucket is public after exit code ${code}`);
    },
  },
};
