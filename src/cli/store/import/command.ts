// `predastore import` migrates buckets and objects from another S3 store, which can stay in use meanwhile.

import type { Command } from '../../commands/command.ts';

export const importCommand: Command = {
  parameters: '--from URL [--config FILE] [--bucket NAME]',
  summary: 'migrate from another S3 store; later runs copy only changes',
  details: `  --from URL          S3 endpoint to copy from
  --config FILE       configuration of the source, for its buckets, accounts and a key that may read them all;
                      without it, the key is AWS_ACCESS_KEY_ID with AWS_SECRET_ACCESS_KEY
  --bucket NAME[:ID]  copy only this bucket, into account ID; repeatable
  --accounts ID,ID    also copy the buckets of these accounts; default: those in [iam] of --config
  --region R          region of the source
  --from-ca FILE      CA certificate of the source, if the system does not trust it
  --immutable GLOB    keys that the source never overwrites, such as '*/chunks/*'; they are not read again
  --delete            delete imported objects that no longer exist at the source
  --overwrite         prefer the source's object if both sides have written the key
  --parallel N        objects to copy concurrently; default 16
  --state DIR         directory for the journal of copied objects

  It copies current versions only, and no SSE-C objects. SSE-KMS objects get the default KMS key of the
  bucket or the account. Retention and legal holds are kept if the bucket here has Object Lock.
`,
  run: async (args) => {
    const { runImport } = await import('./run-import.ts');
    const { processOutput } = await import('../output.ts');
    return runImport(args, process.env, processOutput);
  },
};
