// The rows for names, numbers and credentials that others hold while the store goes back. None of them may get
// a second meaning.

import { AssumeRoleCommand, GetSessionTokenCommand } from '@aws-sdk/client-sts';
import { untilValue } from '../until.ts';
import { safeUnless, type Row } from './row.ts';
import type { Site, Store } from './store.ts';

export const WAIT_MS = 120_000;
/** More changes than a recovery and the other rows make afterwards, so that a counter would repeat. */
const LOST_EVENTS = 200;
const LOST_SNAPSHOTS = 4;

async function newSession(site: Site, role?: string) {
  const RoleArn = `arn:aws:iam::000000000000:role/${role}`;
  const { Credentials } = await (role === undefined
    ? site.sts(new GetSessionTokenCommand({}))
    : site.sts(new AssumeRoleCommand({ RoleArn, RoleSessionName: 'job' })));
  const { AccessKeyId, SecretAccessKey, SessionToken } = Credentials!;
  return { accessKeyId: AccessKeyId, secretAccessKey: SecretAccessKey, sessionToken: SessionToken };
}

function canRead(site: Site, Bucket: string, session): Promise<boolean> {
  return site.call('ListObjectsV2', { Bucket }, session).then(
    () => true,
    (error) => (error.$metadata?.httpStatusCode < 500 ? false : Promise.reject(error)),
  );
}

/** `revoke` ends a session from before the saved state, and one from after it. */
function revocation(name: string, covers: string[], revoke: (site: Site, sessions) => Promise<unknown>): Row {
  return {
    covers,
    expected: 'safe',
    async *run({ here }) {
      await here.addBucket(name);
      await here.run(`role add ${name} --bucket ${name} --trust-account 000000000000`);
      const sessions = [await newSession(here, name)];
      yield 'saved';
      sessions.push(await newSession(here, name));
      if (!(await canRead(here, name, sessions[1]))) return 'a new session cannot read';
      await revoke(here, sessions);
      const anyReads = async () =>
        (await Promise.all(sessions.map((session) => canRead(here, name, session)))).includes(true);
      yield 'went back';
      if (await anyReads()) return 'a revoked session works again';
      yield 'accepted';
      return safeUnless(await anyReads(), 'a revoked session works after the acceptance');
    },
  };
}

/** Registers a webhook with the name of the bucket, and sends the bucket's new objects to it. */
export async function notify({ here, receiver }: Store, Bucket: string): Promise<void> {
  await here.run(`webhook add ${Bucket} --url ${receiver.url}/${Bucket} --account *`);
  const target = { QueueArn: `arn:predastore:webhook:::${Bucket}`, Events: ['s3:ObjectCreated:*'] };
  await here.call('PutBucketNotificationConfiguration', {
    Bucket,
    NotificationConfiguration: { QueueConfigurations: [target] },
  });
}

export const eventsOf = ({ receiver }: Store, bucket: string) =>
  receiver.accepted.filter(({ path, key }) => path.endsWith(`/${bucket}`) && key !== '');

/** `judge` compares an event after the recovery with those of the same key that the recovery has undone. */
function laterEvent(Bucket: string, count: number, judge: (event, earlier) => string): Row {
  return {
    covers: ['feature events'],
    expected: 'safe',
    async *run(store, source) {
      const { here } = store;
      const withEtag = async ({ ETag }) => {
        const find = async () => eventsOf(store, Bucket).find(({ body }) => body.includes(JSON.parse(ETag)));
        return untilValue(find, (event) => event !== undefined, WAIT_MS);
      };
      await here.addBucket(Bucket);
      await notify(store, Bucket);
      yield 'saved';
      for (let n = 1; n < count; n += 1) await here.put(Bucket, 'key');
      await withEtag(await here.put(Bucket, 'key', { Body: 'last' }));
      const earlier = eventsOf(store, Bucket);
      yield 'went back';
      if (source === 'shards') await notify(store, Bucket);
      const written = await here.put(Bucket, 'key', { Body: 'after the recovery' });
      yield 'accepted';
      return judge(await withEtag(written), earlier);
    },
  };
}

export const IDENTITIES: Readonly<Record<string, Row>> = {
  'a revoked session': revocation(
    'revoked',
    ['record revoked.', 'subject _m.revocation-clock', 'feature sts'],
    (site, sessions) =>
      Promise.all(sessions.map(({ accessKeyId }) => site.run(`session revoke ${accessKeyId}`))),
  ),
  'the revoked sessions of a role': revocation('generation', ['record role.', 'feature roles'], (site) =>
    site.run('role revoke-sessions generation'),
  ),
  // The store cannot tell it from one whose revocation is lost.
  'a session that was not revoked': {
    covers: ['feature sts', 'record history', 'subject _m.succession'],
    expected: 'safe',
    async *run({ here }, source) {
      await here.addBucket('session');
      yield 'saved';
      const session = await newSession(here);
      yield 'went back';
      const works = await canRead(here, 'session', session);
      if (works !== (source === 'current'))
        return works ? 'the session still works' : 'the session has ended';
      const next = await newSession(here);
      yield 'accepted';
      return safeUnless(!(await canRead(here, 'session', next)), 'the acceptance has ended a new session');
    },
  },
  'the sequencer of events': laterEvent('sequencers', LOST_EVENTS, ({ sequencer }, earlier) => {
    const higher = earlier.findLast((event) => event.sequencer >= sequencer);
    return safeUnless(higher !== undefined, `the sequencer ${sequencer} follows ${higher?.sequencer}`);
  }),
  'the id of a webhook request': laterEvent('request-ids', 20, ({ id }, earlier) =>
    safeUnless(
      earlier.some((event) => event.id === id),
      'another event had the same id',
    ),
  ),
  'a position in the change feed': {
    covers: [],
    expected: 'safe',
    async *run({ here }, source) {
      await here.addBucket('feed');
      yield 'saved';
      await here.put('feed', 'later');
      const position = await here.feed('feed');
      yield 'went back';
      yield 'accepted';
      const answer = await here.feed('feed', position).then(
        () => 'changes',
        (error) => error.name,
      );
      const due = source === 'current' ? 'changes' : 'PositionExpired';
      return safeUnless(answer !== due, `the poll got ${answer}`);
    },
  },
  'the number of a snapshot': {
    covers: ['subject _m.snapshot-counter', 'subject _m.snapshot.', 'feature snapshots'],
    expected: 'safe',
    async *run({ here }) {
      const take = async () => (await here.json('snapshot add --bucket numbered')).Number;
      await here.addBucket('numbered');
      let last = await take();
      yield 'saved';
      for (let n = 0; n < LOST_SNAPSHOTS; n += 1) last = await take();
      yield 'went back';
      const next = await take();
      return safeUnless(!(next > last), `snapshot ${next} follows ${last}`);
    },
  },
};
