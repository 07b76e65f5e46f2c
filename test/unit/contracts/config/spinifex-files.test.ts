// The files that Spinifex and the tests of its programs write mean here what they mean there, without a word added.

import { describe, expect, test } from '@jest/globals';
import {
  natsNodes,
  processNodes,
  storageNodes,
  type Config,
} from '../../../../src/contracts/config/config.ts';
import { parseConfig } from '../../../../src/contracts/config/load-config.ts';
import type { ConfigOverrides } from '../../../../src/contracts/config/schema.ts';
import { NORTHSTAR_KEY, SYSTEM_KEY, fixtureFile, spinifexFile } from '../../../support/spinifex-files.ts';

const parse = (text: string, overrides: ConfigOverrides = {}): Config =>
  parseConfig(text, { file: 'predastore.toml', directory: '/', overrides, readSecret: () => '' });
const keyOf = (config: Config, { accessKeyId }: { accessKeyId: string }): Config['credentials'][number] =>
  config.credentials.find((credential) => credential.accessKeyId === accessKeyId)!;
const machines = ['10.0.0.1', '10.0.0.2', '10.0.0.3'];

describe("Spinifex's own key", () => {
  test('acts in every account and beyond its policy, which the log says once', () => {
    const config = parse(spinifexFile({ machines }));
    expect(keyOf(config, SYSTEM_KEY)).toMatchObject({ everyAccount: true, unlimitedList: true });
    expect(keyOf(config, SYSTEM_KEY).policy).toBeUndefined();
    expect(config.notices.filter((notice) => notice.includes(SYSTEM_KEY.accessKeyId))).toHaveLength(1);
  });

  test('is the only exception: the policy of every other key applies', () => {
    const northstar = keyOf(parse(spinifexFile({ machines })), NORTHSTAR_KEY);
    expect(northstar.policy).toEqual([{ bucket: 'northstar', actions: ['s3:ListBucket', 's3:GetObject'] }]);
    expect(northstar.everyAccount).toBeUndefined();
  });

  test('is restricted to its policy by a flag, or by a file that lists its permissions', () => {
    const text = spinifexFile({ machines });
    for (const config of [
      parse(text, { bindSystemKey: true }),
      parse(text.replace('policy = [', 'every_account = false\npolicy = [')),
    ]) {
      expect(keyOf(config, SYSTEM_KEY).policy).toHaveLength(2);
      expect(keyOf(config, SYSTEM_KEY).everyAccount).toBeUndefined();
      expect(config.notices.join()).not.toContain(SYSTEM_KEY.accessKeyId);
    }
  });
});

test.each([2, 4, 5, 7])('%i machines are accepted', (count) => {
  const config = parse(
    spinifexFile({ machines: Array.from({ length: count }, (_, i) => `10.0.0.${i + 1}`) }),
  );
  expect(storageNodes(config)).toHaveLength(count);
  expect(natsNodes(config)[0]?.natsServer).toMatchObject({ port: 7660 });
  expect(config.hostEntries).toBe(true);
  expect(config.s3).toMatchObject({ minTlsVersion: 'TLSv1.3', pathStyleHosts: ['*'] });
});

test("metrics need the token under Spinifex's file, unless the operator turns them on", () => {
  const text = spinifexFile({ machines });
  expect(parse(text).s3.metricsNeedToken).toBe(true);
  expect(parse(`${text}[s3]\nmetrics = true`).s3.metricsNeedToken).toBe(false);
  expect(parse(fixtureFile('127.0.0.1', [8443, 7660, 6660, 6661, 6662])).s3.metricsNeedToken).toBe(false);
});

test('several blob nodes of one host are nodes of one process, with ids that stay', () => {
  const config = parse(fixtureFile('127.0.0.1', [8443, 7660, 6660, 6661, 6662]));
  expect(processNodes(config).map(({ id }) => id)).toEqual([1]);
  expect(storageNodes(config).map(({ id, runBy, storage }) => [id, runBy, storage.port])).toEqual([
    [1, undefined, 6660],
    [10_004, 1, 6661],
    [10_005, 1, 6662],
  ]);
  // Shards of one object go to other hosts first, where there are any.
  expect(new Set(storageNodes(config).map(({ storage }) => storage.domain))).toEqual(new Set(['host-1']));
  expect(() => parse(fixtureFile('127.0.0.1', [8443, 7660, 6660]).replace('"blob"', '"gate"'))).toThrow(
    '"gate" appears twice on one host',
  );
});
