// A role cannot be created under the name of one of Spinifex's, and cannot trust one.

import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, expect, test } from '@jest/globals';
import { startIdentities } from '../../../src/cluster/start-identities.ts';
import { createRoleAdmin } from '../../../src/features/roles/start-roles.ts';
import { systemClock } from '../../../src/base/platform/clock.ts';
import { silentLogger } from '../../../src/base/platform/log.ts';
import { systemRandom } from '../../../src/base/platform/random.ts';
import { MetadataPlanes } from '../../support/metadata-planes.ts';
import { startNats } from '../../support/nats-server.ts';
import { SpinifexIam } from '../../support/spinifex-iam.ts';

const account = '111122223333';
const runtime = { clock: systemClock, random: systemRandom, logger: silentLogger };
const planes = new MetadataPlanes();
let nats;
let identities;

afterAll(async () => {
  await identities?.stop();
  await planes.closeAll();
  await nats?.stop();
});

test("the name and the ARN of Spinifex's role are refused", async () => {
  nats = await startNats();
  const { plane: metadata, bus } = await planes.open(nats.urls, 1);
  const iam = await SpinifexIam.create(bus.control.nats);
  const theirs = await iam.role(account, 'theirs');
  const masterKeyFile = join(await planes.directory(), 'master.key');
  await writeFile(masterKeyFile, iam.masterKey, { mode: 0o600 });
  const config = { credentials: [], nodes: [], iam: { masterKeyFile } };
  identities = await startIdentities({ config, bus, clusterKey: Buffer.alloc(32, 1), name: 'test' }, runtime);
  const admin = createRoleAdmin({ config, metadata, identities }, runtime);
  const create = (name, trust) => admin.create({ account, name, buckets: ['*'], trust });

  await expect(create('theirs', { accounts: [account] })).rejects.toThrow('Spinifex has a role theirs');
  await expect(create('ours', { roles: [theirs] })).rejects.toThrow('does not exist');
  await create('ours', { accounts: [account] });
  expect(metadata.roles.list().map(({ name }) => name)).toEqual(['ours']);
});
