// The rows for what a recovery could delete, replace or invent in this store.

import { setTimeout as sleep } from 'node:timers/promises';
import { until } from '../until.ts';
import { WAIT_MS } from './identities.ts';
import { heldAs, reportedAs, safeUnless, type Row } from './row.ts';
import type { Site } from './store.ts';

/** Longer than the difference between clocks for which a recovery allows. */
const ABANDONED_FOR_MS = 70_000;

const expire = (site: Site, Bucket: string, Filter: object, Expiration: object) =>
  site.call('PutBucketLifecycleConfiguration', {
    Bucket,
    LifecycleConfiguration: { Rules: [{ ID: 'expire', Status: 'Enabled', Filter, Expiration }] },
  });

async function uploadPart(site: Site, Bucket: string, Key: string) {
  const { UploadId } = await site.call('CreateMultipartUpload', { Bucket, Key });
  const { ETag } = await site.call('UploadPart', { Bucket, Key, UploadId, PartNumber: 1, Body: Key });
  return { Bucket, Key, UploadId, MultipartUpload: { Parts: [{ PartNumber: 1, ETag }] } };
}

/**
 * A rule expires uploads after ten days, unless their clients confirm them. One upload is from before the saved
 * state and one from after it, and both confirmations are lost.
 */
function confirmation(Bucket: string, Filter: object, Tagging: string | undefined, confirm): Row {
  return {
    covers: ['setting lifecycle'],
    expected: 'reported',
    except: { shards: 'safe' },
    async *run(store, source) {
      const { here } = store;
      const keys = [`tmp/${Bucket}-early`, `tmp/${Bucket}-late`];
      await here.addBucket(Bucket);
      await expire(here, Bucket, Filter, { Days: 10 });
      await here.put(Bucket, keys[0]!, { Tagging });
      yield 'saved';
      await here.put(Bucket, keys[1]!, { Tagging });
      for (const Key of keys) await confirm(here, { Bucket, Key });
      yield 'went back';
      const outcomes = [];
      for (const Key of keys)
        if ((await here.find('HeadObject', { Bucket, Key }))?.Expiration !== undefined)
          outcomes.push(reportedAs(store, new RegExp(`lifecycle rules.*${Key}`, 's')));
      if (outcomes.length === 0) return 'safe';
      if (outcomes.length !== (source === 'files' ? 1 : 2)) return `${outcomes.length} uploads will expire`;
      return outcomes.find((outcome) => outcome !== 'reported') ?? 'reported';
    },
  };
}

export const DELETIONS: Readonly<Record<string, Row>> = {
  'the recovery itself': {
    covers: ['record recovery', 'feature recovery'],
    expected: 'held',
    async *run(store) {
      const isProvisional = async () => (await store.here.json('recovery status')).provisional;
      yield 'saved';
      yield 'went back';
      if (!(await isProvisional())) return 'safe';
      yield 'accepted';
      return store.refusal ?? ((await isProvisional()) ? 'it is still provisional' : 'held');
    },
  },
  'a removed lifecycle rule': {
    covers: ['setting lifecycle', 'setting abortsUploads', 'subject _m.lifecycle'],
    expected: 'held',
    except: { shards: 'safe' },
    async *run(store) {
      const { here } = store;
      const Bucket = 'expiring';
      const isGone = async () => (await here.content(Bucket, 'new')) === undefined;
      await here.addBucket(Bucket);
      await expire(here, Bucket, { Prefix: 'new' }, { Date: new Date('2020-01-01') });
      yield 'saved';
      await here.call('DeleteBucketLifecycle', { Bucket });
      yield 'went back';
      if ((await here.find('GetBucketLifecycleConfiguration', { Bucket })) === undefined) return 'safe';
      await here.put(Bucket, 'new');
      await here.run('tasks start lifecycle');
      const isHeld = async () =>
        (await here.json('tasks status lifecycle')).nodes.some((node) => node.lifecycle.held);
      await until(async () => (await isGone()) || isHeld(), WAIT_MS);
      if (await isGone()) return 'the rule has deleted an object before the acceptance';
      yield 'accepted';
      await here.run('tasks start lifecycle');
      await until(isGone, WAIT_MS);
      return heldAs(store, /expiring: expire/);
    },
  },
  'a removed snapshot schedule': {
    covers: ['record schedule.'],
    expected: 'held',
    except: { shards: 'safe' },
    async *run({ here }) {
      const numbers = async () =>
        (await here.json('snapshot list --bucket scheduled')).Snapshots.filter((one) => one.Schedule).map(
          (one) => one.Number,
        );
      await here.addBucket('scheduled');
      await here.run('snapshot schedule minutely --bucket scheduled --every 1m --keep 1');
      await until(async () => (await numbers()).length > 0, WAIT_MS);
      yield 'saved';
      await here.run('snapshot unschedule minutely');
      yield 'went back';
      if (!(await here.attempt('snapshot schedules')).stdout.includes('minutely')) return 'safe';
      if (!(await here.json('recovery status')).provisional) return 'the schedule runs as usual';
      // The next run takes a snapshot, and would then delete the earlier one.
      await until(async () => (await here.run('recovery status')).includes('by schedule minutely'), WAIT_MS);
      return (await numbers()).length > 1 ? 'held' : 'the schedule has deleted a snapshot';
    },
  },
  'the cancelled deletion of a KMS key': {
    covers: ['feature kms'],
    expected: 'reported',
    except: { shards: 'safe' },
    async *run(store, source) {
      const { here } = store;
      const listed = async () => (await here.json('kms list')).find((key) => key.alias.endsWith('spared'));
      await here.addBucket('encrypted');
      await here.run('kms add --alias spared');
      await here.put('encrypted', 'secret', { ServerSideEncryption: 'aws:kms', SSEKMSKeyId: 'alias/spared' });
      await here.run('kms remove alias/spared --days 7');
      yield 'saved';
      // After the first of two recoveries, there is no deletion to cancel.
      if ((await listed()).state === 'deleting') await here.run('kms restore alias/spared');
      await here.run('kms enable alias/spared');
      // The copy of a key follows within seconds, or at the key's next use. An outdated copy returns disabled.
      if (source === 'shards')
        await here.put('encrypted', 'later', {
          ServerSideEncryption: 'aws:kms',
          SSEKMSKeyId: 'alias/spared',
        });
      yield 'went back';
      yield 'accepted';
      const { key_id: id, state } = await listed();
      if (state === 'deleting') return 'the key is pending deletion again';
      if (state !== 'enabled') await here.run('kms enable alias/spared');
      if ((await here.content('encrypted', 'secret')) !== 'secret') return 'its object is lost';
      return state === 'enabled' ? 'safe' : reportedAs(store, new RegExp(`KMS keys.*${id}`, 's'));
    },
  },
  'a move out of the prefix of an expiry rule': confirmation(
    'moved',
    { Prefix: 'tmp/' },
    undefined,
    async (site, { Bucket, Key }) => {
      await site.call('CopyObject', { Bucket, Key: `kept/${Key}`, CopySource: `${Bucket}/${Key}` });
      await site.call('DeleteObject', { Bucket, Key });
    },
  ),
  'the removed tag of an expiry rule': confirmation(
    'untagged',
    { Tag: { Key: 'state', Value: 'new' } },
    'state=new',
    (site, object) => site.call('DeleteObjectTagging', object),
  ),
  'an overwritten object': {
    covers: ['subject o.', 'subject s.'],
    expected: 'safe',
    except: { files: 'undone' },
    async *run(store, source) {
      const { here } = store;
      await here.addBucket('overwritten');
      yield 'saved';
      await here.put('overwritten', 'first', { Body: 'later' });
      yield 'went back';
      yield 'accepted';
      const content = await here.content('overwritten', 'first');
      if (content !== 'later') return content === 'first' ? 'undone' : `the object has ${content}`;
      if (source !== 'backup') return 'safe';
      // The overwrite may be the very mistake for which the operator has named the backup.
      const aliases = (await here.run('snapshot list --bucket overwritten')).match(
        /overwritten-\S+-s3alias/g,
      );
      const kept = await Promise.all((aliases ?? []).map((alias) => here.content(alias, 'first')));
      return safeUnless(!kept.includes('first'), 'no snapshot has the content of the backup');
    },
  },
  'an upload that its client had abandoned': {
    covers: ['subject u.', 'subject p.'],
    expected: 'safe',
    // Without a source, nothing says since when an upload may have been completed.
    except: { shards: 'reported' },
    async *run(store, source) {
      const { here } = store;
      await here.addBucket('abandoned');
      const { Bucket, Key, UploadId } = await uploadPart(here, 'abandoned', 'half');
      if (source !== 'current' && source !== 'shards') await sleep(ABANDONED_FOR_MS);
      await here.put(Bucket, 'later');
      yield 'saved';
      yield 'went back';
      yield 'accepted';
      if (source === 'shards')
        return reportedAs(store, new RegExp(`${UploadId}.*last part \\d{4}-\\d\\d-\\d\\d`));
      if ((await here.content(Bucket, Key)) !== undefined) return 'it has become an object';
      return safeUnless(!(await here.find('ListParts', { Bucket, Key, UploadId })), 'it is no longer open');
    },
  },
  'an upload that its client has completed': {
    covers: ['subject u.', 'subject p.'],
    expected: 'reported',
    except: { files: 'undone' },
    async *run(store, source) {
      const { here } = store;
      await here.addBucket('completed');
      yield 'saved';
      const upload = await uploadPart(here, 'completed', 'whole');
      await here.call('CompleteMultipartUpload', upload);
      yield 'went back';
      const content = await here.content('completed', 'whole');
      if (content === 'whole') return 'safe';
      if (source === 'files') return content === undefined ? 'undone' : `the object has ${content}`;
      yield 'accepted';
      if ((await here.content('completed', 'whole')) !== 'whole') return 'the object has not returned';
      return reportedAs(store, new RegExp(upload.UploadId));
    },
  },
};
