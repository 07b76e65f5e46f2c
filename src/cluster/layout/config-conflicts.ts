// Finds where the configuration of this node disagrees with the cluster, as sentences for the log and for the
// status.
//
// Nodes, weights and the erasure code are compared with the metadata, which wins. The other settings of the
// file are compared with what the other nodes have published (file-differences.ts).

import { storageNodes, type Config, type NodeConfig } from '../../contracts/config/config.ts';
import type { ClusterRecord, Machine } from '../../contracts/cluster-record.ts';
import type { NodeRecord, RingRecord } from '../../contracts/records.ts';
import type { Logger } from '../../base/platform/log.ts';
import type { MemberTable } from '../../metadata/tables/member-table.ts';
import { NEEDS_RESTART } from './edited-file.ts';
import { codeText, describeFile, fileDifferences } from './file-differences.ts';
import type { ClusterLayout } from './cluster-layout.ts';
import { fileDecidesErasure, machineOf } from './machines.ts';
import { shellQuoted } from '../../base/core/text.ts';
import { joinHostPort } from '../../base/core/host-port.ts';

const CONFLICTS_MAX = 100;
const SENTENCE_CHARACTERS_MAX = 1024;

type Layout = Pick<ClusterLayout, 'file' | 'record' | 'self' | 'settings' | 'isJoining'>;
type Members = Pick<MemberTable, 'list' | 'ring'>;

/** What a node publishes about itself and its file in its member record. */
export function selfDescription(
  { file, node }: Pick<ClusterLayout, 'file' | 'node'>,
  clusterKey: Uint8Array,
): Pick<NodeRecord, 'machine' | 'weight' | 'domain' | 'settings'> {
  const { weight = 1, domain } = node.storage ?? {};
  return {
    machine: machineOf(node),
    ...(weight !== 1 && { weight }),
    ...(domain !== undefined && { domain }),
    settings: describeFile(file, node, clusterKey),
  };
}

export function configConflicts(layout: Layout, members: Members): string[] {
  const { file, record, self } = layout;
  const ring = members.ring?.record;
  const all = members.list();
  return withinReplyLimits([
    ...(record === undefined ? [] : [...erasureConflicts(file, record), ...nodeConflicts(layout, record)]),
    ...(ring === undefined ? [] : ringConflicts(file, ring)),
    ...layout.settings.problems(),
    ...fileDifferences(all.find(({ id }) => id === self)?.settings, all, record),
  ]);
}

/** Cuts a list of sentences to what the replies of the admin operations may hold. */
export function withinReplyLimits(sentences: readonly string[]): string[] {
  return sentences.slice(0, CONFLICTS_MAX).map((sentence) => sentence.slice(0, SENTENCE_CHARACTERS_MAX));
}

/** Logs each conflict when it appears. The returned function ends that. */
export function logConfigConflicts(layout: Layout, members: MemberTable, logger: Logger): () => void {
  let logged: readonly string[] = [];
  const look = (): void => {
    const conflicts = configConflicts(layout, members);
    for (const conflict of conflicts.filter((sentence) => !logged.includes(sentence))) {
      if (conflict.startsWith(NEEDS_RESTART)) logger.info(conflict);
      else logger.warn('the configuration disagrees with the cluster', { file: layout.file.file, conflict });
    }
    logged = conflicts;
  };
  look();
  return members.onChange(look);
}

function erasureConflicts(file: Config, record: ClusterRecord): readonly string[] {
  const [ours, theirs] = [codeText(file.erasure), codeText(record.erasure)];
  if (!file.namesErasure || fileDecidesErasure(file, record) || ours === theirs) return [];
  const { dataShards, parityShards, writeFloor } = file.erasure;
  return [
    `The file sets [rs] to ${ours}, but the cluster uses ${theirs}. Change the code with "predastore rs set ${dataShards}+${parityShards} --write-floor ${writeFloor}", or correct the file.`,
  ];
}

function nodeConflicts(layout: Layout, record: ClusterRecord): readonly string[] {
  const { file, self } = layout;
  const listed = file.nodes.flatMap((node) => {
    const machine = record.machines.find(({ id }) => id === node.id);
    if (machine !== undefined)
      return [
        ...roleConflicts(file, node, machine),
        ...(node.id === self ? [] : addressConflicts(node, machine)),
      ];
    const isRemoved = record.removed.includes(node.id);
    if (isRemoved) return `The file lists node ${node.id}, which was removed. Delete its entries.`;
    if (node.id === self && layout.isJoining) return [];
    const remedy =
      node.storage && ` Start it and run "predastore node add ${node.id}", or delete its entries.`;
    return `The file lists node ${node.id}, which is not part of the cluster.${remedy ?? ''}`;
  });
  const unlisted = record.machines.filter(({ id }) => !file.nodes.some((node) => node.id === id));
  if (unlisted.length === 0 || file.clusterId !== undefined) return listed;
  const ids = unlisted.map(({ id }) => id).join(', ');
  const remedy = `Add the entries, or write cluster_id = "${record.id}" at the top of the file.`;
  return [...listed, `The file does not list node ${ids} of the cluster. ${remedy}`];
}

function roleConflicts(file: Config, { id, natsServer }: NodeConfig, { nats }: Machine): readonly string[] {
  if (file.nats.urls.length > 0 || (natsServer === undefined) === (nats === undefined)) return [];
  const remedy = 'Change the members with "predastore metadata", or correct the file.';
  if (nats === undefined)
    return [`The file gives node ${id} a NATS server, but that node is not a metadata member. ${remedy}`];
  return file.clusterId === undefined
    ? [`The file gives node ${id} no NATS server, but that node is a metadata member. ${remedy}`]
    : [];
}

function addressConflicts({ id, storage }: NodeConfig, { host, shardPort }: Machine): readonly string[] {
  if (storage === undefined || shardPort === undefined) return [];
  const [ours, theirs] = [joinHostPort(storage), joinHostPort({ host, port: shardPort })];
  if (ours === theirs) return [];
  return [`The file lists node ${id} at ${ours}, but that node listens at ${theirs}. Correct the file.`];
}

/** A default in the file contradicts nothing. */
function ringConflicts(file: Config, ring: RingRecord): readonly string[] {
  return storageNodes(file).flatMap(({ id, storage: { weight, domain } }) => {
    const member = ring.nodes.find((node) => node.id === id);
    if (member === undefined) return [];
    const differences = [
      ...(weight === 1 || weight === member.weight ? [] : [['weight', weight, member.weight]]),
      ...(domain === undefined || domain === member.domain
        ? []
        : [['domain', domain, member.domain ?? 'none']]),
    ];
    return differences.map(
      ([name, ours, theirs]) =>
        `The file gives node ${id} the ${name} ${ours}, but the cluster uses ${theirs}. Change it with "predastore node set ${id} --${name} ${shellQuoted(String(ours))}", or correct the file.`,
    );
  });
}
