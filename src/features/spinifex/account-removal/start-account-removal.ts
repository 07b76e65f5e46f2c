// Connects the removal of Spinifex accounts to the S3 service and to the snapshots that it deletes.

import type { OperationTable, ServiceParts } from '../../../s3/service/handler.ts';
import type { FeatureContext } from '../../feature.ts';
import { startSnapshots } from '../../snapshots/start-snapshots.ts';
import { lockReportOperations } from './lock-report.ts';
import { withAccountRemoval } from './operations.ts';

export function startAccountRemoval({ started }: FeatureContext) {
  const { partsOf } = started(startSnapshots);
  return {
    handlers: (service: ServiceParts) => lockReportOperations(partsOf(service)),
    wrap: (service: ServiceParts, table: OperationTable) => withAccountRemoval(partsOf(service), table),
  };
}
