// Declares the admin operation that finalizes an upgrade.

import { operation } from '../declaration.ts';
import { flag, integer } from '../shape.ts';

export const adminFinalizeUpgrade = operation('AdminFinalizeUpgrade', {
  kind: 'change',
  about:
    'Raises the cluster version to that of this release, after every node has confirmed that it runs the release. Earlier releases refuse the cluster from then on. It can be repeated.',
  subject: 's3.admin.finalize',
  errors: ['InvalidRequest', 'ServiceUnavailable'],
  request: {},
  reply: {
    cluster_version: integer(65_535, 'The cluster version.'),
    changed: flag('The upgrade was not finalized before this request.'),
  },
});
