// The console of a node whose clients use another URL than the operator's browser does.

import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { CreateBucketCommand, PutObjectCommand } from '@aws-sdk/client-s3';
import { ConfigDocument } from '../../../src/contracts/config/config-document.ts';
import { findBrowser, openBrowser, signInAt } from '../../support/browser.ts';
import { Machines } from '../../support/machines.ts';

const program = findBrowser();

(program === undefined ? test.skip : test)(
  'links and new keys have the public endpoint',
  async () => {
    const machines = await Machines.create();
    const browser = await openBrowser(program);
    try {
      const node = machines.add();
      const url = `http://${node.address}:8080`;
      await node.init('--no-start');
      const document = new ConfigDocument(join(node.configDir, 'cluster.toml'));
      Object.assign(document.table('s3'), { public_endpoint: url, http_host: node.address, http_port: 8080 });
      await document.save();
      await node.start();
      await node.s3(5).send(new CreateBucketCommand({ Bucket: 'photos' }));
      await node.s3(5).send(new PutObjectCommand({ Bucket: 'photos', Key: 'cat.txt', Body: 'meow' }));

      const page = await browser.newPage({ ignoreHTTPSErrors: true });
      const click = (name) => page.getByRole('button', { name, exact: true }).click();
      await signInAt(page, `${node.endpoint}/-/console#buckets`, node.access);
      await page.getByRole('link', { name: 'photos' }).click();
      await click('cat.txt');
      await click('Create link');
      const link = await page.getByRole('textbox', { name: 'Link' }).inputValue();
      expect(new URL(link).origin).toBe(url);
      expect(await (await fetch(link)).text()).toBe('meow');

      await page.keyboard.press('Escape');
      await page.getByRole('navigation').getByRole('link', { name: 'Keys' }).click();
      await click('New key');
      await page.getByLabel('Only these buckets').fill('photos');
      await click('Create key');
      const [download] = await Promise.all([page.waitForEvent('download'), click('Download credentials')]);
      const text = await readFile(await download.path(), 'utf8');
      expect(text).toContain(`AWS_ENDPOINT_URL='${url}'`);
      expect(text).not.toContain('AWS_CA_BUNDLE');
    } finally {
      await browser.close();
      await machines.close();
    }
  },
  180_000,
);
