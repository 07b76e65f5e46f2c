// Hosts for a test: each has a network namespace on one bridge, and ext4 file systems on loop devices.
//
// The caller must run in a network and mount namespace of its own (scripts/test/growth.sh), so that nothing
// outside is reachable and everything is released when it ends.

import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

export const NETWORK = '10.33.0';
const BRIDGE = 'br0';
const DISK_SIZE = '6G';

const mounted = new Set<string>();

function run(line: string, ...more: string[]): void {
  const [program, ...args] = line.split(' ');
  execFileSync(program, [...args, ...more], { stdio: ['ignore', 'ignore', 'inherit'] });
}

export function createNetwork(): void {
  const links = JSON.parse(execFileSync('ip', ['-json', 'link'], { encoding: 'utf8' }));
  if (links.some(({ operstate }) => operstate !== 'DOWN'))
    throw new Error('this test needs an empty network namespace: start it with its script in scripts/');
  mkdirSync('/run/netns', { recursive: true });
  run('mount -t tmpfs tmpfs /run/netns');
  run('ip link set lo up');
  run(`ip link add ${BRIDGE} type bridge`);
  setNetwork(NETWORK);
  run(`ip link set ${BRIDGE} up`);
}

/** Makes the caller the router of this /24 network, such as "10.33.0", and of no other. */
export function setNetwork(network: string): void {
  run(`ip -4 address flush dev ${BRIDGE}`);
  run(`ip address add ${network}.254/24 dev ${BRIDGE}`);
}

/** Gives a host its address in that network. Without a network, the host loses its address. */
export function setAddress(number: number, network?: string): void {
  run(`ip -n host${number} -4 address flush dev eth0`);
  if (network === undefined) return;
  run(`ip -n host${number} address add ${network}.${number}/24 dev eth0`);
  run(`ip -n host${number} route add default via ${network}.254`);
}

/** Returns the address of the new host, and the words that run a command on it. */
export function createHost(number: number): { address: string; prefix: string[] } {
  const name = `host${number}`;
  const address = `${NETWORK}.${number}`;
  run(`ip netns add ${name}`);
  run(`ip link add ${name} type veth peer name eth0 netns ${name}`);
  run(`ip link set ${name} master ${BRIDGE} up`);
  for (const link of ['lo', 'eth0']) run(`ip -n ${name} link set ${link} up`);
  setAddress(number, NETWORK);
  // Unlike `ip netns exec`, nsenter keeps the mount namespace, so the host sees disks come and go.
  return { address, prefix: ['nsenter', `--net=/run/netns/${name}`] };
}

/** Limits both directions of a host's link, each with a queue of 20 ms. `Infinity` removes the limit. */
export function limitLink(number: number, mbit: number): void {
  const queue = mbit === Infinity ? 'pfifo' : `tbf rate ${mbit}mbit burst 32k latency 20ms`;
  run(`tc -n host${number} qdisc replace dev eth0 root ${queue}`);
  run(`tc qdisc replace dev host${number} root ${queue}`);
}

/** While `work` runs, routes the packets between the hosts through `program` (perturbation/delay-packets.c). */
export async function withRoundTrip<T>(
  program: string,
  numbers: readonly number[],
  ms: number,
  work: () => Promise<T>,
): Promise<T> {
  const [device, table] = [`line${numbers[0]}`, 1000 + numbers[0]];
  const line = spawn(program, [device, String((1000 * ms) / 2)], { stdio: ['ignore', 'pipe', 'inherit'] });
  const ended = once(line, 'exit');
  await Promise.race([once(line.stdout, 'data'), ended]);
  run(`ip link set ${device} up`);
  run(`ip route add default dev ${device} table ${table}`);
  writeFileSync('/proc/sys/net/ipv4/ip_forward', '1');
  for (const name of ['all', device]) writeFileSync(`/proc/sys/net/ipv4/conf/${name}/rp_filter`, '0');
  const changes = numbers.flatMap((to) => [
    `ip rule # iif ${BRIDGE} to ${NETWORK}.${to} table ${table}`,
    ...numbers
      .filter((from) => from !== to)
      .map((from) => `ip -n host${from} route # ${NETWORK}.${to} via ${NETWORK}.254`),
  ]);
  for (const change of changes) run(change.replace('#', 'add'));
  try {
    return await work();
  } finally {
    for (const change of changes.toReversed()) run(change.replace('#', 'del'));
    line.kill();
    await ended;
  }
}

/** The bytes that a host has sent or received since its link was limited, with all headers. */
export function linkBytes(number: number, direction: 'sent' | 'received'): number {
  const [place, device] = direction === 'sent' ? [['-n', `host${number}`], 'eth0'] : [[], `host${number}`];
  const report = execFileSync('tc', [...place, '-s', '-json', 'qdisc', 'show', 'dev', device]);
  return JSON.parse(report.toString())[0].bytes;
}

/** Mounts a new file system at `root/name`, and returns that path. Its image is `root/name.img`. */
export function mountDisk(root: string, name: string): string {
  const path = join(root, name);
  formatImage(`${path}.img`, DISK_SIZE);
  mountImage(`${path}.img`, path);
  return path;
}

export function formatImage(image: string, size: string): void {
  rmSync(image, { force: true });
  run(`truncate -s ${size}`, image);
  run('mkfs.ext4 -q -m 0', image);
}

export function mountImage(image: string, path: string): void {
  mkdirSync(path, { recursive: true });
  run('mount -o loop', image, path);
  mounted.add(path);
}

export function unmountDisk(path: string): void {
  run('umount', path);
  mounted.delete(path);
}

export function unmountDisks(): void {
  for (const path of mounted) run('umount --lazy', path);
  mounted.clear();
}

/** Makes every further access to the file system fail with EIO, as after the disk was pulled. */
export function pullDisk(path: string): void {
  // EXT4_IOC_SHUTDOWN, without a flush of the journal.
  const shutDown =
    "import fcntl, os, struct, sys; fcntl.ioctl(os.open(sys.argv[1], 0), 0x8004587D, struct.pack('I', 2))";
  run('python3 -c', shutDown, path);
}
