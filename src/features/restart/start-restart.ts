// Answers `s3.admin.restart`.
//
// Invariant: two requests without `force` never take two processes down together. A node marks itself as
// restarting before it asks the others, and refuses if one of them is marked or silent.

import { messageOf } from '../../base/core/errors.ts';
import { RESTART_PROBLEM_CHARACTERS_MAX } from '../../base/core/limits.ts';
import type { ProcessControl } from '../../base/platform/process-control.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { askOverBus } from '../../cluster/health/observe.ts';
import { nodeList } from '../../cluster/health/phrases.ts';
import type { ReplyOf, RequestOf } from '../../contracts/operations.ts';
import { invalidRequest } from '../../contracts/s3-errors.ts';
import { resultHandlers } from '../../s3/service/handler.ts';
import type { Feature, FeatureContext } from '../feature.ts';

export function startRestart(node: FeatureContext, { processControl }: Runtime) {
  let isRestarting = false;
  const restart = async (control: ProcessControl, force: boolean): Promise<void> => {
    isRestarting = true;
    try {
      await requireStartable(control);
      if (!force) await requireOthersUp(node);
    } catch (error) {
      isRestarting = false;
      throw error;
    }
    control.restart();
  };
  // The id is read once, because the process has its next one before this node has stopped answering.
  const startId = processControl?.startId ?? '';
  const answer = async (request: RequestOf<'AdminRestart'>): Promise<ReplyOf<'AdminRestart'>> => {
    if (processControl === undefined) throw invalidRequest('this node does not run in an s3d process');
    if (request.start_id === startId && !isRestarting) await restart(processControl, request.force === true);
    else if (request.check === true) await requireStartable(processControl);
    const problem = processControl.restartProblem?.slice(0, RESTART_PROBLEM_CHARACTERS_MAX);
    return {
      node: node.self,
      start_id: startId,
      restarting: isRestarting,
      ...(problem !== undefined && { problem }),
    };
  };
  return { handlers: () => resultHandlers<'AdminRestart'>({ AdminRestart: answer }) } satisfies Feature;
}

async function requireStartable(control: ProcessControl): Promise<void> {
  try {
    await control.checkRestart();
  } catch (error) {
    throw invalidRequest(messageOf(error));
  }
}

async function requireOthersUp({ bus, ring, self, statuses }: FeatureContext): Promise<void> {
  const ask = askOverBus(bus);
  const others = [...ring.members.keys()].filter((id) => id !== self);
  const areUp = await Promise.all(
    others.map(async (id) => {
      const report = await ask(id, 'AdminRestart');
      // A node of an earlier release answers only with its status.
      return report === undefined ? (await statuses.of(id)) !== undefined : !report.restarting;
    }),
  );
  const away = others.filter((_, at) => areUp[at] !== true);
  if (away.length === 0) return;
  throw invalidRequest(
    `${nodeList(away)} stopped or began to restart meanwhile. Repeat the command when the cluster is healthy.`,
  );
}
