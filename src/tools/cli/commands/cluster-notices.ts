// Says on standard error which cluster a command acts on, if the user may expect another one. Both cases
// follow the order of `predastore help connect`, on which scripts rely, so neither is an error.

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { isPredastoreError, undefinedOn } from '../../../base/core/errors.ts';
import {
  candidateDirectories,
  NODE_FILES,
  type Variables,
} from '../../../cluster/enrollment/installed-node.ts';
import { shareServer } from '../cluster-selectors.ts';
import { printMessage } from '../terminal.ts';
import { clusterAccess, variable, type AccessInput } from './cluster-access.ts';
import { chosenDirectory, clusterDirectory, isUsualClusterRunning } from './clusters.ts';

/** For a command line that names no cluster. */
export function printClusterNotices(input: AccessInput, environment: Variables): void {
  const notices = [hiddenNodeNotice(environment), unusedUrlNotice(input, environment)];
  for (const notice of notices) if (notice !== undefined) printMessage(`predastore: ${notice}`);
}

function hiddenNodeNotice(environment: Variables): string | undefined {
  const isNamed = ['config', 'nats', 'config-dir'].some((name) => variable(name, environment) !== undefined);
  if (isNamed || chosenDirectory() !== undefined || !isUsualClusterRunning()) return undefined;
  const installed = candidateDirectories(undefined, environment).find((directory) =>
    existsSync(join(directory, NODE_FILES.config)),
  );
  if (installed === undefined) return undefined;
  return `using the development cluster in ${clusterDirectory()}. For the installed node, add --config-dir ${installed}, or run \`predastore dev down\`.`;
}

/** The notice omits the URL, which may hold a password. */
function unusedUrlNotice(input: AccessInput, environment: Variables): string | undefined {
  const url = environment['NATS_URL'] ?? '';
  if (url === '') return undefined;
  // The command itself reports files that it cannot use, and acts as a tenant if it has no login.
  const access = undefinedOn(isPredastoreError, () => clusterAccess(input, environment));
  if (access?.hasLogin !== true || shareServer(url.split(','), access.natsUrls)) return undefined;
  const source = access.node?.directory ?? access.config?.file ?? 'PREDASTORE_NATS';
  return `using the cluster of ${source}. NATS_URL names other servers, and applies only to the commands for objects.`;
}
