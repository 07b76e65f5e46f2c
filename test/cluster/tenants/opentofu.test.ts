// OpenTofu and the AWS provider run the example of docs/reference/iam.md, where they are installed.
// iam.test.ts always makes the same calls with the SDK.

import { once } from 'node:events';
import { mkdir, writeFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import { connect } from 'node:net';
import { join } from 'node:path';
import { afterAll, expect, test } from '@jest/globals';
import { TEST_CREDENTIALS, TEST_REGION, TestCluster } from '../../support/cluster.ts';
import { pageText } from '../../support/documented-commands.ts';
import { isInstalled, runClient } from '../../support/outside-client.ts';
import { keysOf } from '../../support/sts-bench.ts';
import { awsClientsOf } from '../../support/tenants/aws-sdk-clients.ts';
import { caFileOf } from '../../support/tenants/callers.ts';

let cluster;
afterAll(() => cluster?.close());

/** For `tofu init -plugin-dir`, such as PREFIX/plugins of conda-forge's package terraform-provider-aws. */
const PLUGINS = process.env['PREDASTORE_TOFU_PLUGINS'];
const SOURCE =
  'terraform {\nrequired_providers {\naws = { source = "registry.terraform.io/hashicorp/aws" }\n}\n}';
const hasTofu = isInstalled('tofu', 'version') && PLUGINS !== undefined;

/** An HTTPS proxy that stands in for the wildcard DNS name. It connects to nothing but the node. */
async function startNameProxy() {
  const { hostname, port } = new URL(cluster.endpoint(1));
  const proxy = createServer().on('connect', (_request, client) => {
    const node = connect(Number(port), hostname, () => client.write('HTTP/1.1 200 OK\r\n\r\n'));
    client
      .on('error', () => node.destroy())
      .pipe(node.on('error', () => client.destroy()))
      .pipe(client);
  });
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  return proxy;
}

(hasTofu ? test : test.skip)(
  'OpenTofu applies the documented example, then plans no change, and destroys it',
  async () => {
    cluster = await TestCluster.start({
      nodes: 1,
      dataShards: 1,
      parityShards: 0,
      s3: 'domains = ["s3.example.org"]',
    });
    const project = join(cluster.directory, 'project');
    await mkdir(project);
    const blockOf = (page) => /```hcl\n(.*?)```/s.exec(pageText(`${page}.md`))[1];
    const write = (name, text) => writeFile(join(project, `${name}.tf`), text);
    const example = blockOf('iam');
    await Promise.all([
      write('provider', blockOf('clients')),
      write('source', SOURCE),
      write('main', example),
    ]);
    const proxy = await startNameProxy();
    const environment = {
      HTTPS_PROXY: `http://127.0.0.1:${proxy.address().port}`,
      CHECKPOINT_DISABLE: '1',
      TF_CLI_CONFIG_FILE: '/dev/null',
      AWS_CA_BUNDLE: caFileOf(cluster),
      AWS_ACCESS_KEY_ID: TEST_CREDENTIALS.accessKeyId,
      AWS_SECRET_ACCESS_KEY: TEST_CREDENTIALS.secretAccessKey,
      AWS_DEFAULT_REGION: TEST_REGION,
    };
    const tofu = (...words) =>
      runClient(cluster.endpoint(1), ['tofu', `-chdir=${project}`, ...words], environment);
    try {
      await tofu('init', `-plugin-dir=${PLUGINS}`);
      expect(await tofu('apply', '-auto-approve', '-no-color')).toContain('7 added');
      expect(await tofu('plan', '-detailed-exitcode', '-no-color')).toContain('No changes.');
      const key = JSON.parse(await tofu('output', '-json', 'key'));
      const user = awsClientsOf(cluster, { accessKeyId: key.id, secretAccessKey: key.secret });
      const object = { Bucket: 'reports', Key: 'first' };
      await user.s3.putObject({ ...object, Body: 'figures' });
      const RoleArn = `arn:aws:iam::${TEST_CREDENTIALS.accountId}:role/reader`;
      const { Credentials } = await user.sts.assumeRole({ RoleArn, RoleSessionName: 'test' });
      const reader = awsClientsOf(cluster, keysOf({ Credentials }));
      expect(await (await reader.s3.getObject(object)).Body.transformToString()).toBe('figures');
      await awsClientsOf(cluster, TEST_CREDENTIALS).s3.deleteObject(object);
      const changed = example
        .replaceAll('team =', 'owner =')
        .replace('"Reads the reports"', '"Reads"\nmax_session_duration = 7200')
        .replace('["sts.amazonaws.com"]', '["store"]')
        .replace('heads/main', 'heads/next');
      await write('main', changed);
      expect(await tofu('apply', '-auto-approve', '-no-color')).toContain('0 added, 4 changed, 0 destroyed');
      expect(await tofu('destroy', '-auto-approve', '-no-color')).toContain('7 destroyed');
    } finally {
      proxy.close();
    }
  },
  600_000,
);
