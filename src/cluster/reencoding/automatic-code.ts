// Gives a cluster parity as it grows, without `rs set`. placement/code-for-space.ts chooses the code.
//
// Invariants:
//   1. A code that an operator has chosen is never replaced.
//   2. No stored object loses parity.

import type { Runtime } from '../../base/platform/runtime.ts';
import { DONE, Task, warnOfFailure } from '../../base/platform/task.ts';
import type { ReplyOf, RequestOf } from '../../contracts/operations.ts';
import type { Census } from '../../objects/survey/census.ts';
import type { Survey } from '../../objects/survey/survey.ts';
import { codeName, codeOf, isSameCode, type BlobLayout } from '../../storage/placement/blob-layout.ts';
import { nextCodeOf } from '../../storage/placement/code-for-space.ts';
import type { ClusterRing } from '../cluster-ring.ts';
import { isReady } from '../health/shard-state.ts';
import { storingNodesOf, type AddedSpaceParts } from '../layout/added-space.ts';
import type { ClusterLayout } from '../layout/cluster-layout.ts';
import { hasAutomaticCode, withCode } from '../layout/code-choice.ts';
import type { MemberTable } from '../../metadata/tables/member-table.ts';
import { changedErasure } from './erasure-admin.ts';

/** While a node is starting, or the metadata members change. */
const SOON_MS = 1_000;
/** Deletions and moves may make room for the next code. Changes of the ring end this pause. */
const LATER_MS = 15_000;
const RETRY_MS = 5_000;

export interface AutomaticCodePlan extends Pick<AddedSpaceParts<ReplyOf<'AdminStatus'>>, 'statusOf'> {
  /** The code of `PREDASTORE_ERASURE_CODE`. It is set as an operator's, once the cluster has enough nodes. */
  readonly firstCode?: BlobLayout | undefined;
  readonly layout: Pick<ClusterLayout, 'self' | 'config' | 'record' | 'change'>;
  readonly members: AddedSpaceParts['members'] & Pick<MemberTable, 'onChange'>;
  readonly ring: Pick<ClusterRing, 'poolOf'>;
  readonly survey: Pick<Survey, 'census' | 'recent'>;
  readonly set: (request: RequestOf<'AdminErasure'>) => Promise<unknown>;
}

export function startAutomaticCode(
  plan: AutomaticCodePlan,
  runtime: Pick<Runtime, 'clock' | 'logger'>,
): Task {
  const { firstCode, layout, members, ring } = plan;
  const { clock, logger } = runtime;
  const step = async (): Promise<number | undefined> => {
    if (!hasAutomaticCode(members, layout.record)) return afterChoice(plan, logger);
    if (layout.record?.metadata?.change !== undefined) return SOON_MS;
    const { active } = ring.poolOf();
    if (firstCode !== undefined && active.length >= firstCode.k + firstCode.m) {
      await plan.set({ action: 'set', data_shards: firstCode.k, parity_shards: firstCode.m });
      return DONE;
    }
    // The decision needs every node anyway, so one of them asks for all.
    return mayGrow(plan) && active[0]?.id === layout.self ? advance(plan, runtime) : undefined;
  };
  return new Task({
    name: 'choosing the erasure code',
    clock,
    step,
    firstAfterMs: SOON_MS,
    intervalMs: LATER_MS,
    retryMs: RETRY_MS,
    wakeOn: (wake) => members.onChange(wake),
    onFailure: warnOfFailure(logger, 'the erasure code is not set yet; the node tries again'),
  }).start(logger);
}

/** A choice in the record is final, whereas the `[rs]` of another node's file may be removed again. */
function afterChoice(
  { firstCode, layout }: AutomaticCodePlan,
  logger: Runtime['logger'],
): number | undefined {
  if (firstCode === undefined) return layout.record?.reencoding === undefined ? undefined : DONE;
  const current = codeOf(layout.config.erasure);
  if (!isSameCode(current, firstCode))
    logger.warn(
      `PREDASTORE_ERASURE_CODE has no effect: the cluster already has the code ${codeName(current)}. Change that with \`predastore rs set ${codeName(firstCode)}\``,
    );
  return DONE;
}

/** It asks no node, so that a cluster which has its code causes no traffic. */
function mayGrow({ layout, ring }: AutomaticCodePlan): boolean {
  const { dataShards, parityShards } = layout.config.erasure;
  const { active, slots } = ring.poolOf();
  return parityShards === 0 ? slots > 1 : dataShards === 1 && active.length > 2;
}

/** False only if new and stored objects are known to have parity. */
export function mayLackParity({ layout, survey: { census } }: AutomaticCodePlan): boolean {
  return (
    census?.isComplete !== true || [codeOf(layout.config.erasure), ...census.codes].some(({ m }) => m === 0)
  );
}

/** Its field of `s3.admin.status`. */
export function codeChoiceOf({
  layout,
  members,
  survey,
}: AutomaticCodePlan): NonNullable<ReplyOf<'AdminStatus'>['code_choice']> {
  if (!hasAutomaticCode(members, layout.record)) return 'operator';
  if (hasMoreParity(survey.census)) return 'unknown';
  return layout.record?.wantsParity === true ? 'parity' : 'automatic';
}

/** Such objects show that a recovery has lost the operator's choice. */
function hasMoreParity(census: Census | undefined): boolean {
  return census?.codes.some(({ m }) => m > 1) === true;
}

/** Resolves with the pause before the next look, if that must come soon. */
async function advance(
  plan: AutomaticCodePlan,
  { clock, logger }: Pick<Runtime, 'clock' | 'logger'>,
): Promise<number | undefined> {
  const { layout, members, survey } = plan;
  const before = codeOf(layout.config.erasure);
  const nodes = await storingNodesOf(plan);
  if (!nodes.every(({ status }) => status !== undefined && isReady(status))) return SOON_MS;
  const code = nextCodeOf(nodes);
  if (code === undefined || code === 'undecided') return undefined;
  const census = survey.census?.isComplete === true ? survey.census : await survey.recent('report');
  if (census?.isComplete !== true || hasMoreParity(census)) return SOON_MS;
  const started = new Date(clock.nowMs()).toISOString();
  const { reencoding } = await layout.change((record) =>
    hasAutomaticCode(members, record) && isSameCode(codeOf(record.erasure), before)
      ? withCode(record, changedErasure(record.erasure, code, {}), started, 'cluster')
      : record,
  );
  if (reencoding?.automatic === started)
    logger.info('the cluster has chosen its erasure code', { code: codeName(code) });
  return SOON_MS;
}
