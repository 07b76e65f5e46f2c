// The session of debug.md runs with the real `nats` CLI, and leaves the user's own contexts alone.

import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { CreateBucketCommand, PutObjectCommand } from '@aws-sdk/client-s3';
import { expect, test } from '@jest/globals';
import { GuideBlocks } from '../../support/guide-blocks.ts';
import { hasNatsCli } from '../../support/outside-client.ts';
import { Deployment, WAIT_MS } from '../../support/recovery/deployment.ts';
import { Terminal } from '../../support/terminal.ts';
import { until } from '../../support/until.ts';

const Bucket = 'photos';
const OWN_CONTEXT = '{"user":"me","password":"mine","inbox_prefix":"_MINE"}';

(hasNatsCli() ? test : test.skip)(
  'a debugging session',
  async () => {
    const blocks = new GuideBlocks(import.meta.url);
    const site = await Deployment.create();
    try {
      await site.setUp({ domains: ['', '', ''], code: '2+1' });
      const { first } = site;
      const put = () => first.s3(8).send(new PutObjectCommand({ Bucket, Key: 'cat', Body: 'meow' }));
      await first.s3(8).send(new CreateBucketCommand({ Bucket }));
      await put();

      const settings = join(first.directory, 'settings');
      mkdirSync(join(settings, 'nats/context'), { recursive: true });
      writeFileSync(join(settings, 'nats/context/mine.json'), OWN_CONTEXT);
      writeFileSync(join(settings, 'nats/context.txt'), 'mine');
      const terminal = new Terminal(first, {});
      await terminal.run(`export XDG_CONFIG_HOME=${settings} NATS_TIMEOUT=20s`);

      const shown = await terminal.run(`exec 2>&1\n${blocks.take('debug.md', 'Inspect the cluster')}`);
      expect(shown).not.toMatch(/violation|error:|Error-Code|no respon|no results/i);
      for (const text of ['counts `nats sub` as a responder', '"applied_index"', '"ContentLength":4'])
        expect(shown).toContain(text);
      expect(shown).toMatch(/History for s3 > b\.photos[^]*Consumer report for KV_s3/);
      expect(shown).toMatch(/JetStream Summary[^]*predastore-3/);

      const subscribe = blocks.take('debug.md', 'Watch requests').trim();
      /** The subjects that the watcher prints while objects are written over HTTP. */
      async function watch(limit: string): Promise<string[]> {
        let hasEnded = false;
        const said = terminal.run(`${subscribe} ${limit} 2>&1`).finally(() => (hasEnded = true));
        await Promise.all([said, until(() => put().then(() => hasEnded), WAIT_MS)]);
        expect(await said).toContain('Subscribing on s3.>');
        return [...(await said).matchAll(/Received on "(.*?)"/g)].map(([, subject]) => subject!);
      }
      expect(await watch('--wait 10s')).toEqual([]);
      await terminal.run(blocks.take('debug.md', 'See the requests that bypass NATS'));
      expect(await watch('--count 1 --wait 60s')).toEqual([expect.stringMatching(/\.putobject$/)]);

      await terminal.run(blocks.take('debug.md', 'Clean up'));
      const files = readdirSync(first.directory).filter((name) => name.startsWith('debug.nk'));
      expect(files.filter((name) => !/\.(pem|json)$/.test(name))).toEqual([]);
      expect(readdirSync(join(settings, 'nats/context'))).toEqual(['mine.json']);
      expect(readFileSync(join(settings, 'nats/context/mine.json'), 'utf8')).toBe(OWN_CONTEXT);
      expect(readFileSync(join(settings, 'nats/context.txt'), 'utf8')).toBe('mine');
      expect(blocks.remaining).toEqual([]);
    } finally {
      await site.close();
    }
  },
  4 * WAIT_MS,
);
