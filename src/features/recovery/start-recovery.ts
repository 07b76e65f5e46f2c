// Answers `s3.admin.recovery`, with which the operator reviews and accepts a provisional recovery.

import type { Logger } from '../../base/platform/log.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import type { ReplyOf, RequestOf } from '../../contracts/operations.ts';
import { invalidRequest } from '../../contracts/s3-errors.ts';
import type { ProvisionalRecovery } from '../../metadata/recovery/provisional-recovery.ts';
import { SlowCount } from '../../objects/survey/slow-count.ts';
import { resultHandlers, type OperationTable } from '../../s3/service/handler.ts';
import type { Feature, FeatureContext } from '../feature.ts';
import { previewDeletions } from './deletion-preview.ts';
import { expiringFinding, listExpiring } from './expiring-versions.ts';
import type { Finding } from './finding.ts';
import { nodeFindings, readReport } from './node-findings.ts';
import { outboundFindings } from './outbound-findings.ts';
import { disabledKeys } from './pending-key-deletions.ts';
import { findRemovedAccounts } from './removed-accounts.ts';
import { ReopenedUploads } from './reopened-uploads.ts';
import { findViperblockVolumes } from './viperblock-volumes.ts';

type Request = RequestOf<'AdminRecovery'>;
type Reply = ReplyOf<'AdminRecovery'>;

const UPLOADS_PER_REPLY = 100;

export function startRecovery(node: FeatureContext, { clock, logger }: Runtime) {
  const stopping = new AbortController();
  const sources = { ...node, clock, startedMs: clock.nowMs(), stopping: stopping.signal };
  const deletions = async (): Promise<readonly Finding[]> => {
    const recovery = await node.recovery.read();
    const due = await previewDeletions(sources);
    if (recovery === undefined) return due;
    const disabled = disabledKeys(node.metadata.kmsKeys, recovery);
    return [
      ...disabled,
      ...due,
      ...(await expiringFinding(sources, recovery)),
      ...(await outboundFindings(node)),
      ...(await findViperblockVolumes(node)),
      ...(await findRemovedAccounts(node)),
    ];
  };
  const searches = { deletions, node: () => nodeFindings(sources) };
  const counts = {
    deletions: new SlowCount(clock, searches.deletions),
    node: new SlowCount(clock, searches.node),
  };
  const find = async (action: keyof typeof searches): Promise<Pick<Reply, 'findings' | 'counting'>> => {
    const count = counts[action];
    const findings = await count.result();
    if (findings === undefined) return { counting: true };
    // The operator changes a rule and asks again, so a result is used only once.
    if (counts[action] === count) counts[action] = new SlowCount(clock, searches[action]);
    return { findings: [...findings] };
  };
  const answer = async (request: Request): Promise<Reply> => {
    const { action } = request;
    if (action === 'accept') await accept(node, request, logger);
    if (action === 'resume') await node.recovery.release('protection');
    const recovery = await node.recovery.read();
    const state = stateOf(node, recovery);
    if (action === undefined || action === 'accept' || action === 'resume') return state;
    if (action === 'expiring')
      return { ...state, ...(recovery && (await listExpiring(sources, recovery, request.after))) };
    if (action === 'deletions' || action === 'node') return { ...state, ...(await find(action)) };
    return { ...state, ...(await onUploads(await uploadsOf(node, recovery), request, logger)) };
  };
  return {
    handlers: () => resultHandlers({ AdminRecovery: answer }),
    wrap: (_service, table) => withReleases(node, table),
    stop: async () => {
      stopping.abort();
      await Promise.all(Object.values(counts).map((count) => count.idle()));
    },
  } satisfies Feature;
}

/** The uploads of the last recovery stay after its acceptance. The mark of a copy reopens none. */
async function uploadsOf(
  node: FeatureContext,
  provisional: ProvisionalRecovery | undefined,
): Promise<ReopenedUploads | undefined> {
  const { history } = node.metadata.lineage;
  const recovery: ProvisionalRecovery | undefined =
    provisional !== undefined && provisional.copied !== true
      ? provisional
      : history && { v: 1, since: new Date(history.sinceMs).toISOString(), upTo: history.upTo };
  const report = recovery?.reportedBy === node.self ? await readReport(node) : undefined;
  return recovery && new ReopenedUploads(node, recovery, report?.idle?.names ?? []);
}

async function onUploads(
  uploads: ReopenedUploads | undefined,
  { action, upload, force = false }: Request,
  logger: Logger,
): Promise<Pick<Reply, 'uploads' | 'refusal'>> {
  if (action === 'uploads') return { uploads: (await uploads?.list(UPLOADS_PER_REPLY, upload)) ?? [] };
  if (upload === undefined) throw invalidRequest('This action needs `upload`.');
  if (uploads === undefined) return { refusal: 'the metadata has never been recovered' };
  const refusal = await (action === 'complete' ? uploads.complete(upload, force) : uploads.abort(upload));
  if (refusal !== undefined) return { refusal };
  logger.info('the operator has ended a reopened upload', { action, ...upload });
  return {};
}

async function accept(node: FeatureContext, { force = false }: Request, logger: Logger): Promise<void> {
  const recovery = await node.recovery.read();
  const mayRefuse = recovery !== undefined && recovery.copied !== true && !force;
  if (mayRefuse && (await (await uploadsOf(node, recovery))?.needsDecision()))
    throw invalidRequest(
      'Reopened uploads may have been complete objects, which clients cannot read yet. ' +
        '"predastore recovery status" lists them. Complete or abort them first, or add --keep-uploads.',
    );
  await node.recovery.accept();
  if (recovery) logger.info('the operator has accepted the recovery', { since: recovery.since });
}

function stateOf(node: FeatureContext, recovery: ProvisionalRecovery | undefined): Reply {
  if (recovery === undefined) return { provisional: false };
  return {
    provisional: true,
    since: recovery.since,
    up_to: recovery.upTo,
    ...(recovery.reportedBy !== undefined && { reported_by: recovery.reportedBy }),
    ...(recovery.copied === true && { copied: true }),
    sessions_ended: node.recovery.hasEndedSessions(recovery),
    released: [...(recovery.released ?? [])],
  };
}

/**
 * `tasks start orphans --accept`, `rs resume` and `replication resume` each allow their own step during a
 * provisional recovery.
 */
function withReleases({ recovery }: FeatureContext, table: OperationTable): OperationTable {
  return {
    ...table,
    AdminMaintenance: async (call) => {
      const { start, accept: isAccepted } = call.parameters;
      if (start === 'orphans' && isAccepted === true) await recovery.release('orphans');
      return table.AdminMaintenance(call);
    },
    AdminReplication: async (call) => {
      const reply = await table.AdminReplication(call);
      if (call.parameters['action'] === 'resume') await recovery.release('replication');
      return reply;
    },
    AdminErasure: async (call) => {
      const reply = await table.AdminErasure(call);
      if (call.parameters['action'] === 'resume') await recovery.release('protection');
      return reply;
    },
  };
}
