// The rows that run the commands which the report prints, and then compare the objects.

import { isDeepStrictEqual } from 'node:util';
import type { Row } from './row.ts';
import type { Site } from './store.ts';

const Bucket = 'mistaken';

async function contentsOf(site: Site): Promise<Record<string, string | undefined>> {
  const { Contents = [] } = await site.call('ListObjectsV2', { Bucket });
  const pairs = Contents.map(async ({ Key }) => [Key, await site.content(Bucket, Key)]);
  return Object.fromEntries(await Promise.all(pairs));
}

export const ADVICE: Readonly<Record<string, Row>> = {
  'an object that a mistake has overwritten': {
    covers: ['subject o.'],
    expected: 'safe',
    except: { backup: 'reported' },
    async *run(store, source) {
      const { here } = store;
      await here.addBucket(Bucket);
      await here.put(Bucket, 'same');
      yield 'saved';
      await here.put(Bucket, 'first', { Body: 'mistake' });
      await here.put(Bucket, 'added');
      yield 'went back';
      const [, number] = new RegExp(`${Bucket}-snap-(\\d+)-s3alias`).exec(store.report) ?? [];
      const advised =
        number === undefined ? [] : store.report.matchAll(/"predastore (snapshot \w+ NUMBER[^"]*)"/g);
      for (const [, command] of advised) {
        const words = command!.replace('NUMBER', number!).replace(/BUCKET(\/PREFIX)?/, Bucket);
        await here.run(words.includes('restore') ? `${words} --yes` : words);
      }
      const expected = {
        same: 'same',
        first: source === 'backup' || source === 'files' ? 'first' : 'mistake',
        ...(source !== 'files' && { added: 'added' }),
      };
      const found = await contentsOf(here);
      if (!isDeepStrictEqual(found, expected)) return `the bucket has ${JSON.stringify(found)}`;
      return number === undefined ? 'safe' : 'reported';
    },
  },
};
