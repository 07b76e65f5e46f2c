// Declares `predastore import`.

import { STORE } from '../shared-options.ts';

export const IMPORT = {
  summary: 'migrate from another S3 store; later runs copy only changes',
  options: {
    '--from URL': 'S3 endpoint to copy buckets from',
    '--iam FILE': `copy users and keys instead, from the archive of "mc admin cluster iam export";
- is standard input. See docs/reference/import.md`,
    '--root-user NAME': "with --iam: MinIO's root user, so that its service accounts are copied",
    '--dry-run': 'only list the objects, or with --iam the identities, that would change',
    '--config FILE': `configuration of the source, for its buckets, accounts and a key that may read
them all; without it, the key is AWS_ACCESS_KEY_ID with AWS_SECRET_ACCESS_KEY`,
    '--bucket NAME[:ID]...': 'copy only this bucket, into account ID',
    '--accounts ID,ID': 'also copy the buckets of these accounts; default: all those of --config',
    '--region R': 'region of the source',
    '--from-ca FILE': 'CA certificate of the source, if the system does not trust it',
    '--immutable GLOB...': "keys that the source never overwrites, such as '*/chunks/*'; not read again",
    '--delete': 'delete imported objects and versions that no longer exist at the source, and list others',
    '--overwrite': "prefer the source's object, lock or setting if both sides have changed it",
    '--recheck-tags':
      'also check the tags and shards of objects that were copied before; use it in the last run',
    '--accept BUCKET:ITEM...': `do not fail for a difference that an earlier run listed with this flag;
BUCKET/KEY for one object; with --iam: BUCKET:users or KEY:restore`,
    '--skip SETTING...': `neither copy nor list this setting in any bucket, such as policy or object-acl;
versions are still copied, and an outdated policy or lifecycle rule still fails`,
    '--objects-only': 'copy current objects only, with new times, and no bucket settings',
    '--parallel N': 'objects to copy concurrently; default 16, and up to 128 small ones',
    '--state DIR': 'directory for the journal of copied objects',
  },
  rules: {
    needs: { 'root-user': ['iam'] },
    once: ['accounts'],
    mayBeEmpty: ['accounts'],
  },
  details: `It copies bucket settings, versions, delete markers, locks, tags, metadata, times and ETags, and then
compares both sides. If nothing writes to the source, exit code 0 means that both are equal, apart from
what the summary lists. It exits with 1 and a list if it left anything behind, such as SSE-C objects or
notification targets. See docs/guide/migrate-from-minio.md and docs/reference/import.md.`,
  shared: STORE,
} as const;
