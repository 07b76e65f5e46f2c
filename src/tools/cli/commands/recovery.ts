// `predastore recovery` collects the report of a provisional recovery from the nodes, ends its reopened
// uploads, and accepts it.

import type { NodeId } from '../../../base/core/ids.ts';
import { counted, nodeList } from '../../../cluster/health/phrases.ts';
import { expiringText } from '../../../contracts/expiring-text.ts';
import type { ReplyOf, RequestOf } from '../../../contracts/operations.ts';
import { CommandError, EXIT, misuse } from '../command.ts';
import type { RECOVERY } from '../declarations/recovery.ts';
import type { Input } from '../input.ts';
import { jsonText } from '../json-output.ts';
import { processOutput, writeLines } from '../store/output.ts';
import { confirm } from './confirm.ts';
import { printOutcome, withCalls, type NodeCalls, type Outcome } from './node-calls.ts';
import {
  leftOpenLines,
  NOT_PROVISIONAL,
  reportLines,
  uploadLine,
  type Finding,
  type Upload,
} from './recovery-text.ts';

type Flags = Input<typeof RECOVERY>['flags'];
type Reply = ReplyOf<'AdminRecovery'>;

interface Cluster {
  readonly calls: NodeCalls;
  readonly nodes: readonly NodeId[];
  /** The node that answers for the cluster, and its state. */
  readonly node: NodeId;
  readonly state: Reply;
}

const LOST_NAMES_MAX = 20;

export function recovery(input: Input<typeof RECOVERY>): Promise<number> {
  const { flags, subcommand } = input;
  const endsUploads = subcommand === 'complete' || subcommand === 'abort';
  if (endsUploads && (flags.all === true) === (flags.upload ?? []).length > 0)
    throw misuse('Choose the uploads with either --all or --upload ID.');
  if (subcommand === 'expiring')
    return withCalls(input, async (calls) => printExpiring(await clusterOf(calls), flags));
  return printOutcome(input, async (calls) => {
    const cluster = await clusterOf(calls);
    if (endsUploads) return endUploads(cluster, subcommand, flags);
    return subcommand === 'accept' && flags['dry-run'] !== true ? accept(cluster, flags) : status(cluster);
  });
}

/** Before an upgrade is finalized, only some nodes may know that a recovery is provisional. */
async function clusterOf(calls: NodeCalls): Promise<Cluster> {
  const nodes = await calls.storageNodes();
  const all = await Promise.all(nodes.map((node) => calls.ask<Reply>(node, 'AdminRecovery', {})));
  const answers = all.filter((answer) => answer.kind === 'answer');
  const provisional = answers.filter(({ result }) => result.provisional);
  const chosen =
    provisional.find(({ node, result }) => result.reported_by === node) ?? provisional[0] ?? answers[0];
  if (chosen === undefined)
    throw new CommandError(EXIT.failed, 'No node serves. "predastore status" says why.');
  return { calls, nodes, node: chosen.node, state: chosen.result };
}

async function ask({ calls, node }: Cluster, request: RequestOf<'AdminRecovery'>): Promise<Reply> {
  const answer = await calls.ask<Reply>(node, 'AdminRecovery', request);
  if (answer.kind === 'silent') throw new CommandError(EXIT.failed, answer.reason);
  return answer.result;
}

async function status(cluster: Cluster): Promise<Outcome & { readonly json: object }> {
  const { calls, nodes, state } = cluster;
  const answers = await Promise.all(nodes.map((node) => search(calls, node, 'node')));
  const silent = nodes.filter((_node, at) => typeof answers[at] === 'string');
  const findings: Finding[] = nodes.flatMap((node, at) => {
    const answer = answers[at];
    return typeof answer === 'object' ? answer.map((finding) => ({ ...finding, node })) : [];
  });
  if (state.provisional || findings.length > 0) {
    const deletions = await search(calls, cluster.node, 'deletions');
    if (typeof deletions === 'string')
      throw new CommandError(EXIT.failed, `The restored rules cannot be checked: ${deletions}`);
    findings.push(...(await lostObjects(calls)), ...deletions);
  }
  const json = { ...state, uploads: await reopenedUploads(cluster), findings, silent_nodes: silent };
  return { json, lines: reportLines(json) };
}

/** Prints each page before it asks for the next, because the list may have millions of lines. */
async function printExpiring(cluster: Cluster, { json = false }: Flags): Promise<number> {
  const output = processOutput(json, false);
  let after: Reply['next'];
  do {
    const {
      provisional,
      expiring = [],
      next,
    } = await ask(cluster, { action: 'expiring', ...(after && { after }) });
    if (!provisional) throw new CommandError(EXIT.failed, NOT_PROVISIONAL);
    const lines = expiring.map((version) => (json ? jsonText(version) : expiringText(version)));
    if (lines.length > 0) await writeLines(output, lines);
    after = next;
  } while (after !== undefined);
  return EXIT.ok;
}

/** Resolves with the reason if the node does not answer. A node that still counts delays its reply. */
async function search(
  calls: NodeCalls,
  node: NodeId,
  action: 'node' | 'deletions',
): Promise<readonly Finding[] | string> {
  for (;;) {
    const answer = await calls.ask<Reply>(node, 'AdminRecovery', { action });
    if (answer.kind === 'silent') return answer.reason;
    if (answer.result.counting !== true) return answer.result.findings ?? [];
  }
}

async function lostObjects(calls: NodeCalls): Promise<readonly Finding[]> {
  const lost = { kind: 'lost', count: 0, names: [] as string[] };
  let after = '';
  do {
    const { objects, next } = await calls.askAny('AdminListLost', { after });
    lost.count += objects.length;
    for (const { bucket, key, state, snapshots } of objects.slice(0, LOST_NAMES_MAX - lost.names.length))
      lost.names.push(
        `${bucket}/${key} (${state}${snapshots === undefined ? '' : `, in snapshot ${snapshots.join(', ')}`})`,
      );
    after = next;
  } while (after !== '');
  return lost.count === 0 ? [] : [lost];
}

async function reopenedUploads(cluster: Cluster): Promise<readonly Upload[]> {
  const all: Upload[] = [];
  for (;;) {
    const last = all.at(-1);
    const request = { action: 'uploads', ...(last && { upload: nameOf(last) }) } as const;
    const { uploads = [] } = await ask(cluster, request);
    if (uploads.length === 0) return all;
    all.push(...uploads);
  }
}

function nameOf({ bucket, key, upload_id: id }: Upload): Pick<Upload, 'bucket' | 'key' | 'upload_id'> {
  return { bucket, key, upload_id: id };
}

function chosenUploads(listed: readonly Upload[], { all, upload: ids = [] }: Flags): readonly Upload[] {
  const chosen = listed.filter((one) => all === true || ids.includes(one.upload_id));
  const unknown = ids.find((id) => !chosen.some((one) => one.upload_id === id));
  if (unknown !== undefined)
    throw misuse(`${unknown} is not a reopened upload. "predastore recovery status" lists them.`);
  return chosen;
}

async function endUploads(cluster: Cluster, action: 'complete' | 'abort', flags: Flags): Promise<Outcome> {
  const listed = await reopenedUploads(cluster);
  const isSkipped = (one: Upload): boolean =>
    action === 'complete' && flags.all === true && one.left_open !== undefined;
  const skipped = listed.filter(isSkipped);
  const chosen = chosenUploads(listed, flags).filter((one) => !isSkipped(one));
  if (flags['dry-run'] === true) {
    const { json, lines } = await status(cluster);
    const planned = chosen.toReversed().map((one) => `would ${action}  ${uploadLine(one, undefined)}`);
    const total = `The command would try to ${action} ${counted(chosen.length, 'upload')}. Nothing was changed.`;
    return { json: { ...json, selected: chosen }, lines: [...lines, ...planned, total] };
  }
  const [verb, done] = action === 'abort' ? ['Permanently remove', 'aborted'] : ['Complete', 'completed'];
  const locked = chosen.filter((one) => one.locked).length;
  if (flags.yes !== true && chosen.length > 0)
    await confirm(`${verb} ${counted(chosen.length, 'upload')}, ${locked} of them under Object Lock?`);
  const force = flags.force === true;
  const uploads = [];
  // The newest upload of a key comes first, so that it becomes the object.
  for (const upload of chosen.toReversed()) {
    // A full quota or a disabled key of one account must not stop the uploads of the others.
    const request = { action, upload: nameOf(upload), force };
    const answer = await cluster.calls.ask<Reply>(cluster.node, 'AdminRecovery', request);
    const reason = answer.kind === 'silent' ? answer.reason : answer.result.refusal;
    uploads.push({ ...upload, outcome: reason === undefined ? done : 'kept', reason });
  }
  const kept = uploads.filter(({ outcome }) => outcome === 'kept').length;
  const lines = [
    ...uploads.map((one) => `${one.outcome.padEnd(10)} ${uploadLine(one, one.reason)}`),
    `${counted(uploads.length - kept, 'upload')} ${done}; ${kept} kept.`,
    ...leftOpenLines(skipped),
  ];
  return { json: { uploads, left_open: skipped }, lines, failed: kept > 0 };
}

async function accept(cluster: Cluster, flags: Flags): Promise<Outcome> {
  const { calls, nodes, state } = cluster;
  if (!state.provisional) return { json: { accepted: false, silent_nodes: [] }, lines: [NOT_PROVISIONAL] };
  const open = await reopenedUploads(cluster);
  if (flags.yes !== true)
    await confirm('Run the restored rules, and delete all shards that no object uses, also on held disks?');
  await ask(cluster, { action: 'accept', force: flags['keep-uploads'] === true });
  await Promise.all(nodes.map((node) => calls.ask(node, 'AdminRecovery', { action: 'accept', force: true })));
  const answers = await Promise.all(
    nodes.map((node) => calls.ask(node, 'AdminMaintenance', { start: 'orphans', accept: true })),
  );
  // The newest backup still has the rules and the locks that the operator has just corrected.
  await Promise.all(nodes.map((node) => calls.ask(node, 'AdminMaintenance', { start: 'copies' })));
  const silent = answers.flatMap(({ node, kind }) => (kind === 'silent' ? node : []));
  const later = `No answer came from ${nodeList(silent)}. When such a node is back, "predastore status" says what it still holds.`;
  const expiring = open.filter((one) => one.abort_date !== undefined);
  return {
    json: { accepted: true, silent_nodes: silent, left_open: open, expiring_uploads: expiring },
    lines: ['The recovery is accepted.', ...(silent.length > 0 ? [later] : []), ...leftOpenLines(open)],
  };
}
