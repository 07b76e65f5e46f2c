// `predastore node set-addresses` gives the node on this machine its own new address and those of its peers.
// It needs no running cluster, and the node applies them at its next start.

import { isLoopback } from '../../../base/core/ip-range.ts';
import type { NodeId } from '../../../base/core/ids.ts';
import { findAddressProblem } from '../../../cluster/free-addresses.ts';
import { readLayoutCopy } from '../../../cluster/layout/layout-copy.ts';
import { readMovedPeers, unannounced, writeMovedPeers } from '../../../cluster/layout/moved-peers.ts';
import type { Machine } from '../../../contracts/cluster-record.ts';
import { canonicalHost, nodeHost } from '../../../contracts/config/address.ts';
import { ConfigDocument } from '../../../contracts/config/config-document.ts';
import { nodeOf, type Config } from '../../../contracts/config/config.ts';
import { loadConfig } from '../../../contracts/config/load-config.ts';
import { isTable } from '../../../contracts/config/schema.ts';
import { withNodeOrAlone } from '../../../storage/data-directory/data-directory.ts';
import { EXIT, misuse, report } from '../command.ts';
import type { NODE } from '../declarations/node.ts';
import type { Input } from '../input.ts';
import { printMessage } from '../terminal.ts';
import { localNode } from './start-alone.ts';
import { nodeIdIn } from '../values/numbers.ts';

const USAGE = 'predastore node set-addresses 1=10.0.1.1,2=10.0.1.2';

export async function setAddresses(input: Input<typeof NODE>): Promise<number> {
  const given = addressesIn(input.args[0] ?? '');
  const { id: self, directory, config } = localNode(input);
  const record = readLayoutCopy(directory, config);
  if (record === undefined)
    throw misuse(`this cluster takes its addresses from the files. Edit ${config.file} on every machine.`);
  const known = record.machines.map(({ id }) => id);
  const unknown = [...given.keys()].find((id) => id !== self && !known.includes(id));
  if (unknown !== undefined) throw misuse(`there is no node ${unknown}. Use one of: ${known.join(', ')}.`);
  const earlier = new Map(unannounced(readMovedPeers(directory), record).map(({ id, to }) => [id, to]));
  const own = given.get(self) ?? nodeOf(config, self).host;
  const hostOf = ({ id, host }: Machine): string =>
    id === self ? own : (given.get(id) ?? earlier.get(id) ?? host);
  requireUsable(record.machines.map((machine) => ({ ...machine, host: hostOf(machine) })));
  const nodes = record.machines.map((machine) => ({
    id: machine.id,
    from: machine.host,
    to: hostOf(machine),
  }));
  const peers = nodes.filter(({ id, from, to }) => id !== self && from !== to);
  const edited = fileWithAddress(loadConfig(config.file), self, own);
  // A node that waits for its address starts as soon as its file has changed, so that comes last.
  await withNodeOrAlone(directory, () => writeMovedPeers(directory, peers));
  await edited?.save();
  if ((await findAddressProblem([{ host: own, port: 0, protocol: 'tcp', what: 'the node' }])) !== undefined)
    printMessage(`predastore: this machine runs node ${self}, but does not have the address ${own} yet`);
  report(input.flags, { node: self, nodes }, [
    ...nodes.map(({ id, from, to }) => `node ${id}  ${to}  (${from === to ? 'unchanged' : `was ${from}`})`),
    `Restart node ${self} to apply this, for example with "systemctl restart predastore".`,
    ...(nodes.length > 1 ? ['Do the same on the other machines.'] : []),
  ]);
  return EXIT.ok;
}

function addressesIn(text: string): ReadonlyMap<NodeId, string> {
  const addresses = new Map<NodeId, string>();
  for (const pair of text.split(',')) {
    const [, number = '', host] = /^(.*?)=(.*)$/.exec(pair.trim()) ?? [];
    if (host === undefined) throw misuse(`"${pair}" is not ID=ADDRESS. Usage: ${USAGE}`);
    const [id, failure] = [nodeIdIn('The ID in ID=ADDRESS', number), nodeHost(host)];
    if (failure !== undefined) throw misuse(failure.join('. '));
    if (addresses.has(id)) throw misuse(`node ${id} is named twice. Give it one address.`);
    addresses.set(id, canonicalHost(host));
  }
  return addresses;
}

function requireUsable(machines: readonly Machine[]): void {
  for (const one of machines) {
    const sharesPort = (other: Machine): boolean =>
      (['shardPort', 's3Port'] as const).some((key) => one[key] !== undefined && one[key] === other[key]);
    const twin = machines.find((other) => other !== one && other.host === one.host && sharesPort(other));
    if (twin !== undefined)
      throw misuse(`nodes ${one.id} and ${twin.id} would both be at ${one.host}. Name the address of each.`);
    if (isLoopback(one.host) && !machines.every(({ host }) => isLoopback(host)))
      throw misuse(`other machines cannot reach node ${one.id} at ${one.host}. Give it a network address.`);
  }
}

/** Also moves the listeners that the file has at the old address. It never rewrites a handwritten file. */
function fileWithAddress(file: Config, self: NodeId, host: string): ConfigDocument | undefined {
  const old = nodeOf(file, self).host;
  if (old === host) return undefined;
  if (file.clusterId === undefined || file.hostEntries || file.nodes.length > 1)
    throw misuse(`${file.file} has node ${self} at ${old}. Edit that file first, then repeat this command.`);
  const document = new ConfigDocument(file.file);
  const tables = ['storage', 'gateway', 'db', 's3', 'website'].flatMap((name) => document.root[name]);
  for (const table of tables.filter(isTable))
    for (const key of ['host', 'http_host'].filter((name) => table[name] === old && !isLocal(table, name)))
      document.set(table, key, host);
  return document;
}

/** A listener that the operator has limited to this machine stays limited. */
function isLocal(table: Readonly<Record<string, unknown>>, key: string): boolean {
  return table['id'] === undefined && isLoopback(String(table[key]));
}
