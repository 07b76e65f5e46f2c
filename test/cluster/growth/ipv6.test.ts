// Clusters on IPv6 alone and on dual stack grow from one machine to three, and survive the loss of one.

import { randomBytes } from 'node:crypto';
import { mkdir, readdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, jest, test } from '@jest/globals';
import type { ReplyOf } from '../../../src/contracts/operations.ts';
import { Machines, type Machine } from '../../support/machines.ts';
import { hasPrivateNetworks, PrivateNetwork } from '../../support/private-network.ts';
import { until } from '../../support/until.ts';

jest.setTimeout(600_000);

const withNetwork = hasPrivateNetworks() ? test : test.skip;
const NUMBERS = [1, 2, 3];
const ipv6Of = (number) => `fd00:8::${number}`;
const ipv4Of = (number) => `192.0.2.${number}`;
const nameOf = (number) => `store${number}.example.test`;

let machines: Machines;
let network: PrivateNetwork;

beforeEach(async () => {
  machines = await Machines.create();
  network = await PrivateNetwork.create(machines.directory);
});
afterEach(async () => {
  await machines.close();
  network.close();
});

async function addMachines(addressesOf, hostOf, environmentOf = (_number) => ({})) {
  await network.setNames(Object.fromEntries(NUMBERS.map((number) => [nameOf(number), addressesOf(number)])));
  for (const number of NUMBERS) {
    const prefix = await network.addHost(number, addressesOf(number));
    machines.add({ address: hostOf(number), prefix, environment: environmentOf(number) });
  }
  return machines.all;
}

async function succeed(machine: Machine, command: readonly string[], input = '') {
  const { code, stdout, stderr } = await machine.run(command, input);
  expect(code === 0 ? '' : `${command.join(' ')}: exit code ${code}: ${stderr}${stdout}`).toBe('');
  return stdout + stderr;
}

async function putObjects(via: Machine, prefix: string) {
  const directory = join(machines.directory, 'written', prefix);
  await mkdir(directory, { recursive: true });
  for (const size of [10, 100_000, 3_000_000]) await writeFile(join(directory, `${size}`), randomBytes(size));
  await succeed(via, ['predastore', 'put', '-r', directory, `photos/${prefix}/`]);
}

/** Reads over HTTPS with the cluster's CA, so the certificate must name the host. */
async function expectEveryObject(from: Machine, endpoint: string, ...flags: readonly string[]) {
  const { region, accessKeyId, secretAccessKey } = from.access;
  const [written, copy] = ['written', 'copy'].map((name) => join(machines.directory, name));
  const keys = (await readdir(written, { recursive: true })).filter((path) => path.includes('/'));
  expect(keys).toHaveLength(6);
  const curl = ['curl', '-gfsS', '--noproxy', '*', '--retry', '8', '-o', copy, ...flags];
  const login = ['--aws-sigv4', `aws:amz:${region}:s3`, '-u', `${accessKeyId}:${secretAccessKey}`];
  const trust = ['--cacert', join(from.configDir, 'ca.pem'), '-H', 'x-amz-content-sha256: UNSIGNED-PAYLOAD'];
  for (const key of keys) {
    await succeed(from, [...curl, ...login, ...trust, `${endpoint}/photos/${key}`]);
    expect((await readFile(copy)).equals(await readFile(join(written, key)))).toBe(true);
  }
}

async function untilThreeMembers(via: Machine) {
  await until(async () => {
    const { code, stdout } = await via.predastore('metadata', 'list', '--json');
    if (code !== 0) return false;
    const { members, change }: ReplyOf<'AdminMetadata'> = JSON.parse(stdout);
    const holders = members.filter(({ replica }) => ['leader', 'current'].includes(replica));
    return change === undefined && holders.length === 3;
  }, 240_000);
  await succeed(via, ['predastore', 'status', '--wait', '--timeout', '3m']);
}

/** Without `isNamed`, the commands choose the addresses themselves. */
async function grow({ isNamed }) {
  const [first, ...others] = machines.all;
  const flagsOf = (machine: Machine) => (isNamed ? machine.setupFlags : ['--data-dir', machine.dataDir]);
  await first.json('init', ...flagsOf(first));
  await succeed(first, ['predastore', 'bucket', 'add', 'photos']);
  await putObjects(first, 'alone');
  for (const machine of others) {
    const said = await succeed(
      machine,
      ['predastore', 'join', '-', ...flagsOf(machine)],
      await first.token(),
    );
    expect(said).not.toContain('not tested');
  }
  await untilThreeMembers(first);
  await succeed(first, ['predastore', 'rs', 'set', '2+1', '--wait']);
  await putObjects(others[1], 'grown');
}

withNetwork('on IPv6 alone, by address, also after a move to another subnet', async () => {
  const [first, second, third] = await addMachines((number) => [ipv6Of(number)], ipv6Of);
  await grow({ isNamed: false });
  await first.stop();
  await expectEveryObject(second, 'https://[fd00:8::3]:8443');

  await Promise.all([second.stop(), third.stop()]);
  for (const [index, machine] of machines.all.entries()) {
    await network.setAddresses(index + 1, [`fd00:a::${index + 1}`]);
    const moves = machines.all.map(({ id }, at) => `${id}=FD00:A:0:0:0:0:0:${at + 1}`).join();
    expect(await succeed(machine, ['predastore', 'node', 'set-addresses', moves])).toContain(' fd00:a::2 ');
  }
  await Promise.all(machines.all.map((machine) => machine.start()));
  await untilThreeMembers(first);
  await expectEveryObject(second, 'https://[fd00:a::1]:8443');
});

withNetwork('on IPv6 alone, by name, with two nodes that lack the native core', async () => {
  const environmentOf = (number) => (number === 1 ? {} : { PREDASTORE_NATIVE: 'off' });
  const [first, second, third] = await addMachines((number) => [ipv6Of(number)], nameOf, environmentOf);
  await grow({ isNamed: true });
  await third.stop();
  for (const number of [1, 2])
    await expectEveryObject(number === 1 ? second : first, `https://${nameOf(number)}:8443`);
});

withNetwork('on dual stack, by name, for clients of either kind', async () => {
  const [first, second] = await addMachines((number) => [ipv6Of(number), ipv4Of(number)], nameOf);
  await grow({ isNamed: true });
  await first.stop();
  for (const family of ['-4', '-6']) await expectEveryObject(second, `https://${nameOf(3)}:8443`, family);
  // Release 0.8.0 expects NATS at the IPv4 address, and shards at the first address of the system.
  const sockets = await succeed(second, ['ss', '-Hlntu']);
  for (const place of ['192.0.2.2:4222', '192.0.2.2:6222', '192.0.2.2:9991', '[fd00:8::2]:9991'])
    expect(sockets).toContain(place);
});

withNetwork('a node is reached although the first address of its name is dead', async () => {
  const [first, second] = await addMachines((number) => [ipv6Of(number), ipv4Of(number)], nameOf);
  await network.setNames({ [nameOf(1)]: [ipv6Of(98), ipv4Of(1)], [nameOf(2)]: [ipv6Of(99), ipv4Of(2)] });
  await first.init();
  await second.join(first);
  await succeed(first, ['predastore', 'rs', 'set', '1+1', '--wait']);
  await succeed(first, ['predastore', 'bucket', 'add', 'photos']);
  for (const [index, machine] of [first, second].entries()) await putObjects(machine, `from-${index}`);
  await succeed(first, ['predastore', 'check']);
  await expectEveryObject(first, `https://${nameOf(2)}:8443`);
});
