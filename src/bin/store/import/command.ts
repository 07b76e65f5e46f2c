// predastore import --from URL: copies everything from another S3 store into this one, while that one is in
// use.

import type { Command } from '../../commands/command.ts';

export const importCommand: Command = {
  parameters: '--from URL [--config FILE] [--bucket NAME]',
  summary: 'copy everything from another S3 store; again: only what changed there',
  details: `  --from URL          S3 endpoint to copy from
  --config FILE       its configuration: buckets, accounts and the key that may read them all;
                      else the key is AWS_ACCESS_KEY_ID with AWS_SECRET_ACCESS_KEY
  --bucket NAME[:ID]  copy this one only, into that account; may be repeated
  --accounts ID,ID    tenants whose buckets are copied too (default: those that [iam] of --config knows)
  --region R          its region
  --from-ca FILE      authority of its certificate, where the system does not know it
  --immutable GLOB    keys that are never overwritten there, such as '*/chunks/*': not read again
  --delete            remove here what was copied and is gone there
  --overwrite         take the object of the source where both sides have written
  --parallel N        objects at once, 16
  --state DIR         where it remembers what was copied

  It copies current versions only, and no SSE-C objects. SSE-KMS objects get the default KMS key of the
  bucket or the account. Retention and legal holds are kept if the bucket here has Object Lock.
`,
  run: async (args) => {
    const { runImport } = await import('./run-import.ts');
    const { processOutput } = await import('../output.ts');
    return runImport(args, process.env, processOutput);
  },
};
