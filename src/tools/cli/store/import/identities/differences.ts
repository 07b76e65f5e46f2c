// The differences from MinIO that an import of identities lists, each with its remedy.

export interface Difference {
  readonly message: string;
  /** An application may fail because of it. The command then exits with 1. */
  readonly isLoss: boolean;
}

export type ListDifference = (difference: Difference) => void;

export const loss = (message: string): Difference => ({ message, isLoss: true });
export const note = (message: string): Difference => ({ message, isLoss: false });

const NEW_KEY = 'Give the application another key: predastore user add NAME --bucket BUCKET';
const REWRITE = 'Change the policy at MinIO and import again';

const RESTORE = 'To import it anyway, add --accept KEY:restore with the id of the key.';

export const DIFFERENCES = {
  keyId: loss(`Not imported: an access key id here has 3 to 128 letters, digits and ._@+- only. ${NEW_KEY}`),
  secret: loss(`Not imported: the secret is longer than 128 characters. ${NEW_KEY}`),
  publishedSecret: loss(`Not imported: everybody knows the secret, which is the example of AWS. ${NEW_KEY}`),
  external: loss(
    `Not imported: the parent signs in through LDAP or OpenID Connect, which could no longer end this key. ${NEW_KEY}`,
  ),
  unknownParent: (parent: string) =>
    loss(
      `Not imported: the parent ${parent} is not in the archive. If that is MinIO's root user, name it with --root-user. Otherwise the key has no rights at MinIO; remove it there.`,
    ),
  tooLarge: loss(
    `Not imported: the policies are too large or too complex for one inline policy. ${REWRITE}, for example with patterns instead of lists of buckets.`,
  ),
  refused: (reason: string) => loss(`Not imported: ${reason} ${REWRITE}.`),
  droppedAllow: (policy: string, part: string) =>
    loss(
      `An Allow of ${policy} grants less or nothing, because ${part} does not mean the same here. Grant the access with aws iam put-user-policy, or to anonymous callers with aws s3api put-bucket-policy.`,
    ),
  widenedDeny: (policy: string, part: string) =>
    loss(
      `A Deny of ${policy} applies more widely, because ${part} does not mean the same here. Change the policy at the source and import again.`,
    ),
  otherApi: (policy: string, part: string) =>
    note(`A statement of ${policy} was copied without ${part}, which concerns no S3 request.`),
  notResource: loss(
    `A NotResource became a Deny, which also overrides the other Allow statements for those resources. ${REWRITE}.`,
  ),
  versionListing: note(
    `A Deny of s3:ListBucket or s3:ListBucketVersions refuses listings of versions here, which MinIO allowed through the other action. If they are needed: ${REWRITE.toLowerCase()}.`,
  ),
  versionDeletion: note(
    `Deleting a version needs an Allow of s3:DeleteObjectVersion in the service account's own policy. MinIO asks for that only since October 2025. If the application deletes versions, add the action at MinIO and import again.`,
  ),
  corsDeletion: note(
    'A Deny of s3:DeleteBucketCors also refuses changes of the CORS rules here. Set them with another key.',
  ),
  headBucket: loss(
    `An Allow of s3:HeadBucket grants nothing here, where HeadBucket needs s3:ListBucket. ${REWRITE}.`,
  ),
  deniedHeadBucket: note(
    'A Deny of s3:ListBucket also refuses HeadBucket here. Since September 2025, MinIO allows that request through s3:HeadBucket. Review the policy if an application checks that its bucket exists.',
  ),
  currentVersion: note(
    'An Allow of s3:GetObjectVersion also grants s3:GetObject. In a bucket policy, MinIO does that only since September 2023. Review the policy if the source is older.',
  ),
  questionMark: note(
    'A ? in a resource or a prefix matches one character here, and one byte at MinIO. Review the policy if keys have characters outside ASCII.',
  ),
  sourceIp: note(
    'The policy has a condition on aws:SourceIp. MinIO believed the header X-Forwarded-For, so check which addresses the nodes see behind a proxy.',
  ),
  administration: note(
    'The admin: actions and others outside S3 are not imported, and no imported user is an administrator. For one, run: predastore key add --admin',
  ),
  replication: note(
    'The rights to configure replication and to write replicas are not imported. For a replicating site, run: predastore key add --replication',
  ),
  missingPolicy: (policy: string) =>
    note(`The attached policy ${policy} is not in the archive, and is ignored.`),
  disabledGroup: (group: string) =>
    note(
      `No rights: the disabled group ${group} suspends all policies of its members, as MinIO does since March 2024. To import their other rights, remove them from the group at MinIO and import again.`,
    ),
  noRights: note('The import grants no rights. To grant some, use aws iam put-user-policy.'),
  externalUsers: note(
    'The archive attaches policies to users or groups of LDAP or OpenID Connect, which are not imported. Create roles for them: see docs/guide/roles.md.',
  ),
  turnedOff: {
    user: note(`The user or its parent was removed here, so it is not created. ${RESTORE}`),
    key: note(`The key was revoked or is inactive here, and stays so. ${RESTORE}`),
    policy: note(`The policy minio-import was deleted here, and is not written again. ${RESTORE}`),
  },
  existingBuckets: (buckets: readonly string[]) =>
    note(`The policy covers buckets that are not known to have come from MinIO: ${buckets.join(', ')}.`),
  unacceptedBuckets: (account: string, buckets: readonly string[]) =>
    loss(
      `The users would reach buckets of account ${account} that are not known to have come from MinIO: ${buckets.join(', ')}. Nothing was changed. Import buckets and users into another account with --account. If these buckets are MinIO's, import them first, with the same --state. To give the users access anyway, add: ${buckets.map((name) => `--accept ${name}:users`).join(' ')}`,
    ),
  unusedAcceptance: (value: string) => note(`--accept ${value} had no effect: this run lists no such item.`),
  absent: note('No longer in the archive, so the key is inactive. Add --delete to remove its user.'),
  otherKeys: loss(
    'The user has further keys that were created here, and they still work. Revoke them with predastore key remove, or remove the user.',
  ),
} as const;
