// Declares the commands for objects: `predastore ls`, `put`, `get`, `cp`, `rm` and `stat`.

import { STORE } from '../shared-options.ts';

const RECURSIVE = { '-r, --recursive': 'apply to a whole directory or prefix' } as const;
const VERSION = { '--version-id ID': 'a specific version of the object' } as const;
const ONE_VERSION = { excludes: { 'version-id': ['recursive'] }, once: ['version-id'] } as const;
const DRY_RUN = { '--dry-run': 'only list what would be copied' } as const;

export const LS = {
  args: '[BUCKET[/PREFIX]]',
  summary: 'list buckets or objects',
  options: { ...RECURSIVE, '-l, --long': 'show sizes and times', '--versions': 'list all versions' },
  rules: { ignoredWithout: { recursive: ['BUCKET'], versions: ['BUCKET'] } },
  shared: STORE,
} as const;

export const PUT = {
  args: 'FILE BUCKET[/KEY]',
  summary: 'upload a file (- is standard input) or a directory',
  options: {
    ...RECURSIVE,
    '--content-type TYPE': 'the media type, such as text/html; with -r, of every file',
    ...DRY_RUN,
  },
  details: `Standard input of more than 16 MiB becomes a multipart upload, which is aborted if the command fails or
is interrupted. One part is in memory at a time. Parts have 16 MiB for the first 12 GiB, and reach 1 GiB after
787 GiB. At the end a node reads the parts once, so that the ETag is the MD5 of the input, except with
SSE-KMS. The input goes through a file in TMPDIR and a single PUT if multipart uploads or
s3:GetBucketNotification are denied, or if a notification has the event Put without CompleteMultipartUpload.

With -r, the command stores the regular files, and no empty directories. It names each link, special file,
unreadable entry and name that cannot be a key, and then fails.

The bytes pass through a NATS server, so an S3 client needs less CPU time for large amounts of data.`,
  shared: STORE,
} as const;

export const GET = {
  args: 'BUCKET/KEY [FILE]',
  summary: 'download an object (- is standard output) or a prefix',
  options: { ...RECURSIVE, ...VERSION, ...DRY_RUN },
  rules: ONE_VERSION,
  details: `Like cp, the command keeps the permissions and the owner of FILE, follows a symbolic link, and writes into a
device or a pipe. A regular file changes only when the download is complete.

With -r, it writes only regular files, and follows no link to a file outside the directory. It names each
object that it cannot read or give a file of its own, such as a//b beside a/b. It fetches the others, and
then fails. It skips the empty markers of folders, and deletes no file.`,
  shared: STORE,
} as const;

export const CP = {
  args: 'BUCKET/KEY BUCKET[/KEY]',
  summary: 'copy an object, a version or a prefix on the server',
  options: { ...RECURSIVE, ...VERSION, ...DRY_RUN },
  rules: ONE_VERSION,
  details: 'With -r and a target inside the source, the objects below the target are not copied.',
  shared: STORE,
} as const;

export const RM = {
  args: 'BUCKET/KEY',
  summary: 'delete an object or a prefix, or a version permanently',
  options: {
    ...RECURSIVE,
    ...VERSION,
    '--versions': 'with -r, delete all versions permanently',
    '--bypass-governance': 'also delete versions under governance retention',
    '--dry-run': 'only list what would be deleted, without checking locks and permissions',
  },
  rules: {
    ...ONE_VERSION,
    needs: { versions: ['recursive'] },
    ignoredWithout: { 'bypass-governance': ['versions', 'version-id'] },
  },
  shared: STORE,
} as const;

export const STAT = {
  args: 'BUCKET[/KEY]',
  summary: 'show the metadata of a bucket or an object',
  options: VERSION,
  rules: { once: ['version-id'] },
  shared: STORE,
} as const;
