// Words the report of `predastore recovery status`.

import { bytesText } from '../../../base/core/amounts.ts';
import { counted, nodeList } from '../../../cluster/health/phrases.ts';
import { HOLD_REMEDY } from '../../../contracts/disk-status.ts';
import type { ReplyOf } from '../../../contracts/operations.ts';

type Reply = ReplyOf<'AdminRecovery'>;
export type Upload = NonNullable<Reply['uploads']>[number];
export type Finding = NonNullable<Reply['findings']>[number] & { readonly node?: number };

interface Report extends Pick<Reply, 'provisional' | 'since' | 'copied' | 'sessions_ended'> {
  readonly uploads: readonly Upload[];
  readonly findings: readonly Finding[];
  readonly silent_nodes: readonly number[];
}

export const NOT_PROVISIONAL = 'No recovery awaits acceptance.';
const NAMES_SHOWN = 20;

/** Everything that shards do not record. docs/reference/recovered-data.md has the same list. */
const LOST_CHANGES = [
  'objects: copies, renames, deletions, delete markers, restores and empty objects',
  'uploads of any kind, if disks were restored from an archive or a snapshot',
  'properties of objects: tags, ACLs, locks, legal holds, storage classes and encryption keys',
  'buckets: new and deleted ones, forks, versioning, policies, lifecycle rules and all other settings',
  'snapshots: new and deleted ones, their locks and their schedules',
  'access: accounts, access keys, join tokens, users, roles, identity providers and their policies, also their removal',
  'the cluster: KMS keys, quotas, rate limits, webhooks, sites, settings, weights and failure domains',
];

/** The title and the advice for each kind of finding. */
const SECTIONS: Readonly<Record<string, readonly [string, string]>> = {
  viperblock: [
    'Buckets with Viperblock volumes',
    'Do not attach an encrypted volume that was in use after the restored state: it would use AES-GCM nonces twice, which exposes its data. Keep its instance stopped, and replace it with a new volume from a snapshot. See "After a recovery" in docs/guide/spinifex.md.',
  ],
  backup: ['The backup that was used', 'Of the changes after it, uploads with content have returned.'],
  buckets: [
    'Buckets that have returned without their settings',
    'Set their policies, rules, encryption and default retention again.',
  ],
  originals: [
    'Snapshots with the objects of the backup that later writes have replaced',
    'They stay after acceptance. BUCKET-snap-NUMBER-s3alias shows the recovered bucket with these originals in place of the later writes. "predastore snapshot diff NUMBER BUCKET" lists the changes. Copy objects back, or run "predastore snapshot restore NUMBER BUCKET/PREFIX" before you complete uploads or let clients write, because it also reverts every change since the recovery. Then run "predastore snapshot remove NUMBER".',
  ],
  'original-versions': [
    'Noncurrent null versions of the backup that were kept under a new id',
    'Copy such a version onto its key to make it current, or delete it.',
  ],
  uploads: [
    'Reopened uploads, which may have been complete objects',
    'Their parts show that they are all there, so run "predastore recovery complete --all". If it keeps one, it says why; --upload ID --force overrides that. Remove those that you do not want with "predastore recovery abort --upload ID".',
  ],
  'left-open': [
    'Uploads that stay open, and that no lifecycle rule aborts',
    'They do not block the acceptance, although those that may lack parts can have been complete objects. If the owner of one confirms its size, run "predastore recovery complete --upload ID --force". Then free the space of the others with "predastore recovery abort --all".',
  ],
  lost: ['Objects that cannot be read', '"predastore lost list" has the details.'],
  unrestored: ['Later writes that could not be restored', 'Upload them again, unless they were deleted.'],
  guessed: ['Objects from a write that may have failed', 'Check their contents.'],
  'disabled-keys': [
    'KMS keys that the recovery has disabled',
    'Run "predastore kms enable" or "predastore kms remove" for each.',
  ],
  'removed-accounts': [
    'Buckets of accounts that Spinifex does not have',
    'Spinifex does not remove an account twice. Empty and delete these buckets with the system key, and remove their snapshots.',
  ],
  'held-disk': ['Held disks', `${HOLD_REMEDY}.`],
  unreferenced: [
    'Writes that no object uses',
    'Acceptance deletes their shards. Check that these keys have the contents that you expect.',
  ],
  expiry: [
    'Buckets in which lifecycle rules would delete now',
    'Change the rule, or lock the versions again.',
  ],
  expiring: [
    'Recovered objects that lifecycle rules will delete or hide',
    'A move, tag, lock or legal hold that saved one of them may be lost. Repeat it, or disable the rule until you have checked them. "predastore recovery expiring" lists them all.',
  ],
  rules: ['Buckets with lifecycle rules', 'A rule that was removed or changed may be back.'],
  snapshots: ['Snapshots that schedules would delete', 'Change the schedule, or lock them again.'],
  keys: ['KMS keys that are pending deletion', '"predastore kms restore" keeps a key.'],
  replication: [
    'Buckets whose replication waits, so that their new writes have no copy',
    'A removed rule or site may be back. Remove it again. To replicate before you accept, run "predastore replication resume", or put the rules of one bucket again.',
  ],
  webhooks: [
    'Webhooks whose events wait',
    'Remove those that you had removed. To deliver before you accept, confirm the address with "predastore webhook set NAME --url URL".',
  ],
  disclosures: [
    'Buckets that others can read or observe now',
    'These settings do not wait. Remove at once those that you had removed.',
  ],
  'locking-schedules': [
    'Schedules that lock new snapshots now',
    'They do not wait, and nobody can end a lock. Remove at once those that you had removed.',
  ],
};

export function reportLines(report: Report): readonly string[] {
  const { provisional, uploads, silent_nodes: silent } = report;
  const findings = [
    uploadsFinding(
      'uploads',
      uploads.filter((one) => one.left_open === undefined),
    ),
    uploadsFinding(
      'left-open',
      uploads.filter((one) => one.left_open !== undefined),
    ),
    ...report.findings,
  ];
  const kinds = new Set([...Object.keys(SECTIONS), ...findings.map(({ kind }) => kind)]);
  const lines = [
    ...[...kinds].flatMap((kind) =>
      sectionOf(
        kind,
        findings.filter((one) => one.kind === kind && one.count > 0),
      ),
    ),
    ...(silent.length > 0 ? ['', `This report lacks ${nodeList(silent)}, which did not answer.`] : []),
  ];
  if (!provisional) return [NOT_PROVISIONAL, ...lines];
  return [
    ...openingLines(report),
    ...lines,
    '',
    'Repeat your recent changes of these kinds, which may be lost:',
    ...LOST_CHANGES.map((kinds) => `  ${kinds}`),
    'Then run "predastore recovery accept".',
  ];
}

export function leftOpenLines(uploads: readonly Upload[]): readonly string[] {
  return uploads.length === 0 ? [] : sectionOf('left-open', [uploadsFinding('left-open', uploads)]);
}

/** The newest come first, because a client is most likely to have completed those. */
function uploadsFinding(kind: string, uploads: readonly Upload[]): Finding {
  const newest = uploads.toSorted((a, b) => (b.last_part ?? '').localeCompare(a.last_part ?? ''));
  const names = newest.slice(0, NAMES_SHOWN).map((upload) => uploadLine(upload, upload.obstacle));
  return { kind, count: uploads.length, names };
}

function openingLines(report: Report): readonly string[] {
  const since = toSeconds(report.since ?? '');
  const effect = 'the nodes delete only what clients delete.';
  if (report.copied !== true)
    return [`The recovery of ${since} is provisional: ${effect}`, ...sessionLines(report)];
  return [
    `A node has started from a copy of its data directory at ${since}, so ${effect}`,
    'If you have only moved the directory, nothing is lost, and you can accept at once.',
    'If it is from a backup, revoked keys and sessions may work again, and restored rules replicate.',
    'In that case, first stop every node, run "predastore recover --apply" on each, and start them.',
  ];
}

/** Nodes of earlier releases do not tell. */
function sessionLines({ sessions_ended: haveEnded }: Report): readonly string[] {
  if (haveEnded === undefined) return [];
  if (haveEnded) return ['All sessions have ended, so their users must sign in or assume their roles again.'];
  return [
    'Sessions have NOT ended, because the recovery is from below cluster version 6: revoked ones may work again.',
    'To end them, stop every node, run "predastore recover --apply" on each, and start them.',
  ];
}

/** Several nodes report the shards of one write, so their counts cannot be added. */
function sectionOf(kind: string, findings: readonly Finding[]): readonly string[] {
  if (findings.length === 0) return [];
  const [title, ...advice] = SECTIONS[kind] ?? [kind];
  const all = findings.flatMap(({ names, node }) =>
    kind === 'held-disk' ? names.map((name) => `node ${String(node)}: ${name}`) : names,
  );
  const names = [...new Set(all)];
  const count = Math.max(names.length, ...findings.map((finding) => finding.count));
  return [
    '',
    `${title} (${findings.length > 1 ? 'at least ' : ''}${count}):`,
    ...names.slice(0, NAMES_SHOWN).map((name) => `  ${name}`),
    ...(count > NAMES_SHOWN ? ['  …'] : []),
    ...advice,
  ];
}

function toSeconds(date: string): string {
  return date.replace(/\.\d+/, '');
}

export function uploadLine(upload: Upload, remark: string | undefined): string {
  const notes = [
    `${bytesText(upload.size)} in ${counted(upload.parts, 'part')}`,
    ...(upload.last_part === undefined ? [] : [`last part ${toSeconds(upload.last_part)}`]),
    ...(upload.locked ? ['locked'] : []),
    ...(upload.abort_date === undefined
      ? []
      : [`a node of 0.9.0 aborts it from ${toSeconds(upload.abort_date)}`]),
    ...(remark === undefined ? [] : [remark]),
  ];
  return `${upload.upload_id}  ${upload.bucket} ${JSON.stringify(upload.key)}  ${notes.join('; ')}`;
}
