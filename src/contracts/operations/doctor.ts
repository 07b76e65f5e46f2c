// Declares the admin operation behind `predastore doctor`.

import { operation } from '../declaration.ts';
import { machineChecks } from '../findings.ts';
import { flag, integer, text } from '../shape.ts';

export const adminDoctor = operation('AdminDoctor', {
  kind: 'read',
  about:
    "Has a node check its machine and the ports of the cluster's other nodes. The request cannot name an address or a path. Every node replies.",
  subject: 's3.admin.doctor',
  everyNode: true,
  errors: ['ServiceUnavailable'],
  request: {
    clock_only: flag('Reply at once, without checks, so that the caller can compare clocks.').optional(),
  },
  reply: {
    node_id: text(255, 'This node.'),
    time_ms: integer(Number.MAX_SAFE_INTEGER, 'Its clock, in milliseconds since 1970.'),
    checks: machineChecks('The results, worst first.'),
  },
});
