// `make upstream`: prints which of the upstream files that define the contract have changed.
//
// Usage: node dist/scripts/release/check-upstream.js [OPTIONS]
//   --upstream DIRECTORY  holds a clone of each project of upstream-files.json; default: .cache/upstream
//   --accept              first records the newest releases as reviewed

import { parseArgs } from 'node:util';
import { runScript } from '../package/tools.ts';
import { acceptUpstream, requireReviewedUpstream, UPSTREAM_OPTION } from './upstream.ts';

await runScript('upstream', () => {
  const { values } = parseArgs({ options: { ...UPSTREAM_OPTION, accept: { type: 'boolean' } } });
  if (values.accept === true) acceptUpstream('.', values.upstream);
  requireReviewedUpstream('.', values.upstream);
  console.log('The newest upstream releases are the reviewed ones, and the guides name them.');
});
