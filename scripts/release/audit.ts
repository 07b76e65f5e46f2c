// `make audit`: runs the audits of a release by themselves.
//
// Usage: node dist/scripts/release/audit.js [OPTIONS]
//   --waive NAMES                excuses the audits npm, rust or go if they cannot run
//   --rust-advisories DIRECTORY  a clone of RustSec's advisory database, instead of fetching it
//   --go-advisories DIRECTORY    Go's vulndb.zip, unpacked, instead of asking its server
//   --inputs DIRECTORY           holds the pinned programs and packages (inputs.ts); default: .cache/inputs

import { parseArgs } from 'node:util';
import { runScript } from '../package/tools.ts';
import { audit, AUDIT_OPTIONS } from './audits.ts';

await runScript('audit', () => {
  const records = audit(parseArgs({ options: AUDIT_OPTIONS }).values);
  for (const [name, { result }] of Object.entries(records)) console.log(`${name}: ${result}`);
});
