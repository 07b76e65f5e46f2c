// `predastore version` prints the release of the program itself.

import { CLUSTER_VERSION } from '../../../contracts/cluster-version.ts';
import { releaseText, RUNNING_RELEASE } from '../../../base/platform/version.ts';
import type { VERSION } from '../declarations/program.ts';
import type { Input } from '../input.ts';
import { EXIT, report } from '../command.ts';

export function version({ flags }: Input<typeof VERSION>): number {
  const document = { ...RUNNING_RELEASE, cluster_version_max: CLUSTER_VERSION };
  report(flags, document, [`predastore ${releaseText(RUNNING_RELEASE)}`]);
  return EXIT.ok;
}
