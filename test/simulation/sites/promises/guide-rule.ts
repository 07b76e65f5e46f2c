// The replication rule that the guide prints, read from its page, so that the test follows what users copy.

import { readFileSync } from 'node:fs';

const page = readFileSync('docs/guide/replication.md', 'utf8');
const [, text] = /^## Set up$.*?--replication-configuration '([^']+)'/ms.exec(page);

/** The guide's configuration for `site`. `isOld`: as earlier guides printed it, without ReplicaModifications. */
export function guideRules(site, { isOld }) {
  const configuration = JSON.parse(text.replaceAll(/arn:aws:s3:\w+::/g, `arn:aws:s3:${site}::`));
  if (isOld)
    for (const rule of configuration.Rules) delete rule.SourceSelectionCriteria?.ReplicaModifications;
  return configuration;
}

export const [, BUCKET] = /arn:aws:s3:\w+::([\w.-]+)/.exec(text);
