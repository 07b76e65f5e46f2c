// Declares the admin operations on the process of a node: its restart, and what it gives to a support bundle.

import { changeIfPresent } from '../admin-actions.ts';
import { operation } from '../declaration.ts';
import { DIAGNOSTICS_CHARACTERS_MAX, RESTART_PROBLEM_CHARACTERS_MAX } from '../../base/core/limits.ts';
import { flag, integer, oneOf, text } from '../shape.ts';

const node = integer([1, 65_535], 'This node.');

export const adminRestart = operation('AdminRestart', {
  kind: 'change',
  about:
    'Restarts a storage node, or reports on its last start. The node first checks its files. The caller checks `s3.admin.health`. Every node replies.',
  subject: 's3.admin.restart',
  everyNode: true,
  errors: ['InvalidRequest', 'ServiceUnavailable'],
  actions: changeIfPresent('start_id', 'restart'),
  request: {
    start_id: text(
      64,
      'Restart if this is still the `start_id` of the node, so a repeated request has no effect. Absent: only report.',
    ).optional(),
    check: flag('Refuse if the node could not start with its files as they are now.').optional(),
    force: flag('Restart even while another node is down or restarting. Default false.').optional(),
  },
  reply: {
    node,
    start_id: text(64, 'Changes with every start. The nodes of one process share it.'),
    restarting: flag('The node is about to shut down for a restart.'),
    problem: text(
      RESTART_PROBLEM_CHARACTERS_MAX,
      'Why the node runs with its previous settings since the last restart; absent if it does not.',
    ).optional(),
  },
});

export const adminDiagnostics = operation('AdminDiagnostics', {
  kind: 'read',
  about:
    'Returns the recent log, the metrics or the settings of a storage node, without secrets. Every node replies.',
  subject: 's3.admin.diagnostics',
  everyNode: true,
  errors: ['ServiceUnavailable'],
  request: { part: oneOf(['log', 'metrics', 'settings'], 'Default: `log`.').optional() },
  reply: {
    node,
    text: text(DIAGNOSTICS_CHARACTERS_MAX, 'JSON lines, the Prometheus text format, or a JSON document.'),
    truncated: flag('The end of the text was left out, because it is too long.'),
  },
});
