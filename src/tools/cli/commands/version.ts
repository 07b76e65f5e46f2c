// `predastore version` prints the release of the program itself.

import { CLUSTER_VERSION } from '../../../contracts/cluster-version.ts';
import { releaseText, RUNNING_RELEASE } from '../../../base/platform/version.ts';
import type { Input } from '../command-table.ts';
import { EXIT, report } from '../command.ts';

export function version({ flags }: Input<'version'>): number {
  const document = { ...RUNNING_RELEASE, cluster_version_max: CLUSTER_VERSION };
  report(flags, document, [`predastore ${releaseText(RUNNING_RELEASE)}`]);
  return EXIT.ok;
}
