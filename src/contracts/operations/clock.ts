// Declares the admin operation that reports and confirms the trusted time of a node.

import { changeIfPresent } from '../admin-actions.ts';
import { operation } from '../declaration.ts';
import { counter, flag, integer } from '../shape.ts';

export const adminClock = operation('AdminClock', {
  kind: 'change',
  about:
    'Reports the time by which a storage node deletes data and ends locks, or confirms its clock after a jump. Every node replies.',
  subject: 's3.admin.clock',
  everyNode: true,
  errors: ['InvalidRequest', 'ServiceUnavailable'],
  actions: changeIfPresent('confirm_ms', 'confirm'),
  request: {
    confirm_ms: counter(
      'The true time, in milliseconds since 1970. The node trusts its clock if that is within five minutes of it, and refuses otherwise. Absent: only report.',
    ).optional(),
  },
  reply: {
    node: integer([1, 65_535], 'This node.'),
    clock_ms: counter('The clock of its machine.'),
    trusted_ms: counter('Locks and dates up to this time have passed.'),
    agreed: flag('A majority of two or more machines agreed on the time at the last comparison.'),
  },
});
