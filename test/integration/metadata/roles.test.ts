// Roles, providers and revocations in the metadata: on every node, in backups, and after a restore.

import { readFileSync } from 'node:fs';
import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { jetstreamManager } from '@nats-io/jetstream';
import { providerName } from '../../../src/contracts/roles.ts';
import { isOperatorNote } from '../../../src/metadata/subjects.ts';
import { MetadataPlanes } from '../../support/metadata-planes.ts';
import { startNats } from '../../support/nats-server.ts';
import { PROVIDERS, REVOCATIONS, ROLES } from '../../../src/metadata/records/kinds.ts';

const golden = (name) => readFileSync(`test/golden/roles/${name}-v1.json`);
const role = ROLES.decode(golden('role'));
const provider = PROVIDERS.decode(golden('provider'));
const { account } = role;
const issuer = providerName(provider.issuer);

let nats;
const planes = new MetadataPlanes();
beforeEach(async () => {
  nats = await startNats();
});
afterEach(async () => {
  await planes.closeAll();
  await nats.stop();
});

test('the golden records still decode, and backups include roles and providers', () => {
  expect([role.generation, provider.audiences, REVOCATIONS.decode(golden('revocation')).hour]).toEqual([
    2,
    ['predastore'],
    7,
  ]);
  expect(
    [ROLES.subject(`${account}/a.b`), PROVIDERS.subject(`${account}/${issuer}`)].map(isOperatorNote),
  ).toEqual([true, true]);
});

test('the records reach other nodes and survive restores, of which only a lossless one keeps the epoch', async () => {
  let one = await planes.open(nats.urls, 1);
  const two = await planes.open(nats.urls, 2);
  const revision = () => Number(two.plane.buckets.accessState('', '').split(' ').at(-1));
  const before = revision();
  await one.plane.roles.change(account, role.name, () => role);
  await one.plane.providers.change(account, issuer, () => provider);
  expect(await one.plane.revokedSessions.add('PDSSA')).toBe('added');
  expect(await two.plane.revokedSessions.add('PDSSA')).toBe('present');
  const stateOf = ({ plane }) => [
    plane.roles.list(),
    plane.providers.get(account, issuer),
    plane.revokedSessions.has('PDSSA'),
  ];
  expect(stateOf(two)).toEqual([[role], provider, true]);
  expect(revision()).toBe(before + 3);
  expect(two.plane.roles.principalId(`arn:aws:sts::${account}:assumed-role/backup/job`)).toBe(role.id);
  await planes.close(two);

  const restore = async (isForming) => {
    await (await jetstreamManager(one.bus.control.nats)).streams.delete('KV_s3');
    await planes.close(one);
    one = await planes.open(nats.urls, 1, one.directory, {
      restores: true,
      isForming,
      isCarriedOver: isForming,
    });
    await one.plane.roles.catchUp();
    expect(stateOf(one)).toEqual([[role], provider, true]);
    return one.plane.revokedSessions.epoch();
  };
  const epochs = [one.plane.revokedSessions.epoch(), await restore(false), await restore(false)];
  expect(new Set(epochs).size).toBe(3);
  expect(await restore(true)).toBe(epochs[2]);
});
