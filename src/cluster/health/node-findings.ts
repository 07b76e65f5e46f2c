// Detects the faults that nodes report of themselves, and that cost no tolerance of failures.

import { DAY_MS } from '../../base/platform/clock.ts';
import { releaseText } from '../../base/platform/version.ts';
import { UNUSABLE } from '../layout/edited-file.ts';
import { declareFindings, detected, type Detection } from './findings.ts';
import { machineFindingsOf } from './machine-findings.ts';
import { nodeList } from './phrases.ts';
import type { NodeObservation } from './shard-state.ts';
import { isoTimeMs } from '../../base/core/time-text.ts';

type Status = NonNullable<NodeObservation['status']>;

/** A node renews its own certificate 30 days before the end, as ACME clients usually do. */
export const EXPIRY_WARNING_MS = 21 * DAY_MS;
export const RENEW =
  'Replace the files of --tls-cert and --tls-key. A running node renews a certificate that it issued.';
export const CONFLICT_REMEDY = 'Afterwards, confirm it with `predastore config check`.';

const finding = declareFindings({
  overloaded: {
    severity: 'critical',
    meaning: 'A node answers with SlowDown.',
    remedy: 'Spread the clients over more nodes, or give this one more memory, CPUs or file descriptors.',
  },
  'vault-unavailable': {
    severity: 'critical',
    meaning: 'Requests fail for objects whose keys Vault wraps.',
    remedy: 'Start and unseal Vault, or correct the address and the login under [vault].',
  },
  'kms-key-unreadable': {
    severity: 'critical',
    meaning: 'A node cannot decrypt a secret of an enabled KMS key, so requests for its objects fail.',
    remedy:
      'Restart the node with the old cluster key in PREDASTORE_PREVIOUS_ENCRYPTION_KEY_FILE, and run "predastore kms rotate KEY_ID". If the old key is lost, disable the KMS key.',
  },
  'shared-nats-unavailable': {
    severity: 'critical',
    meaning: 'Clients of the shared NATS system get no answer from a node.',
    remedy: 'Start the servers of that system, or correct the login and the permissions of the node.',
  },
  'node-duplicated': {
    severity: 'critical',
    meaning: 'Two processes have served as the same node, as after a machine was cloned.',
    remedy: 'Stop the one that started later, and keep its disks. Then restart the other.',
  },
  'config-invalid': {
    severity: 'critical',
    meaning: 'A node would not start with its configuration file as it is now.',
    remedy: 'Do not stop the node until this is corrected.',
    check: 'configuration',
  },
  'certificate-expired': {
    severity: 'critical',
    meaning: 'Clients refuse the S3 certificate of a node.',
    remedy: RENEW,
    check: 'certificates',
  },
  'certificate-expiring': {
    severity: 'warning',
    meaning: 'The S3 certificate of a node expires soon.',
    remedy: RENEW,
    check: 'certificates',
  },
  'view-damaged': {
    severity: 'warning',
    meaning: "A node's view of the metadata is corrupt, or the views differ.",
    remedy:
      'Start every node, and check that disk. If this lasts, see "Damaged views" in docs/guide/recovery.md.',
  },
  'clock-wrong': {
    severity: 'warning',
    meaning: 'The clock of a node differs from those of the other machines.',
    remedy: 'Correct its time, and synchronize it with NTP.',
    check: 'clock',
  },
  'deletions-held': {
    severity: 'warning',
    meaning:
      'The store has stopped or delayed its own deletions, because its metadata or its clock may be wrong. Take the step for that cause under "Held deletions" in docs/reference/recovered-data.md.',
    remedy: 'Watch the free space meanwhile.',
  },
  'config-conflict': {
    severity: 'warning',
    meaning:
      'The configuration of a node has changed since its start, or disagrees with the cluster. Correct the file, or restart the node to apply it.',
    remedy: CONFLICT_REMEDY,
    check: 'configuration',
  },
  'spinifex-probe': {
    severity: 'warning',
    meaning:
      "A node cannot answer Spinifex's health probe, because it lacks the native core, the port or a usable certificate.",
    remedy: 'Correct that, because Spinifex moves no VMs to its host meanwhile.',
    check: 'ports',
  },
  'no-native-core': {
    severity: 'advice',
    meaning: 'A node runs without the native core.',
    remedy: 'The node is slower until you restart it with the core.',
    check: 'versions',
  },
  'mixed-versions': {
    severity: 'advice',
    meaning: 'The nodes run different releases.',
    remedy: 'Complete the rolling upgrade: see `predastore upgrade status`.',
    check: 'versions',
  },
  'upgrade-unfinished': {
    severity: 'advice',
    meaning: 'The cluster does not use the formats of its release yet.',
    remedy: '"predastore upgrade status" shows the next step.',
    check: 'versions',
  },
});

export function nodeFindingsOf(nodes: readonly NodeObservation[], nowMs: number): readonly Detection[] {
  /** Nodes that report the same text share one finding. */
  const shared = (
    code: Parameters<typeof finding>[0],
    subject: string,
    textsOf: (status: Partial<Status>) => string | readonly string[] | undefined,
  ): readonly Detection[] => {
    const ids = new Map<string, readonly number[]>();
    for (const { id, status, gateway } of nodes)
      for (const text of [textsOf(status ?? gateway ?? {}) ?? []].flat())
        ids.set(text, [...(ids.get(text) ?? []), id]);
    return [...ids].map(([text, same]) => finding(code, same, `${subject} ${nodeList(same)}: ${text}`));
  };
  return [
    ...machineFindingsOf(nodes),
    ...shared('config-invalid', 'Correct the configuration of', (status) => conflictsOf(status, true)),
    ...shared('overloaded', 'Requests are refused by', (status) => status.pressure),
    ...shared('vault-unavailable', 'Vault cannot be used by', (status) => status.vault_problem),
    ...shared('kms-key-unreadable', 'KMS keys cannot be decrypted by', (one) =>
      one.unreadable_kms_keys?.join(', '),
    ),
    ...shared('shared-nats-unavailable', 'Shared NATS is not served by', (one) => one.shared_nats_problem),
    ...shared('node-duplicated', 'Check the machines of', (one) =>
      one.duplicated === true ? 'two processes have served under this id.' : [],
    ),
    ...shared('clock-wrong', 'Check the time on', (status) => status.clock_problem),
    ...nodes.flatMap((node) => detected(certificateFinding(node, nowMs), viewFinding(node))),
    ...shared('deletions-held', 'Held on', (status) => holdsOf(status, false)),
    ...shared('deletions-held', 'Delayed on', (status) => holdsOf(status, true)),
    ...shared('config-conflict', 'Check the configuration of', (status) => conflictsOf(status, false)),
    ...shared('spinifex-probe', 'Spinifex cannot probe', (status) => status.node_status_problem),
    ...shared('no-native-core', 'The native core is not loaded on', (status) => status.native_core_problem),
    ...upgradeFindings(nodes.flatMap(({ status }) => status ?? [])),
  ];
}

function conflictsOf({ config_conflicts: all = [] }: Partial<Status>, isInvalid: boolean): readonly string[] {
  return all.filter((text) => (text === UNUSABLE) === isInvalid);
}

function holdsOf({ deletion_holds: holds = [] }: Partial<Status>, onlyDelays: boolean): readonly string[] {
  return holds
    .filter((hold) => hold.only_delays === onlyDelays)
    .map(({ summary, reason, remedy }) => `${summary}. ${reason} ${remedy}`);
}

function certificateFinding({ id, status }: NodeObservation, nowMs: number): Detection | undefined {
  if (status?.certificate_expires === undefined) return undefined;
  const leftMs = isoTimeMs(status.certificate_expires) - nowMs;
  const text = `The certificate of node ${id} ${leftMs > 0 ? 'expires' : 'expired'} on ${status.certificate_expires.slice(0, 10)}.`;
  if (leftMs >= EXPIRY_WARNING_MS) return undefined;
  return finding(leftMs > 0 ? 'certificate-expiring' : 'certificate-expired', [id], text);
}

function viewFinding({ id, status }: NodeObservation): Detection | false {
  const text = `The metadata view of node ${id} is corrupt, or differs from that of another node.`;
  return status?.view_damaged === true && finding('view-damaged', [id], text);
}

function upgradeFindings(statuses: readonly Status[]): readonly Detection[] {
  const releases = [...new Set(statuses.map(releaseText))].sort();
  const open = statuses.filter(({ state }) => state !== 'Fenced');
  const isUnfinished =
    open.length > 0 && open.every((one) => (one.cluster_version ?? 0) < (one.cluster_version_max ?? 1));
  return detected(
    releases.length > 1 && finding('mixed-versions', [], `The nodes run ${releases.join(' and ')}.`),
    isUnfinished && finding('upgrade-unfinished', [], 'Upgrade: not finalized.'),
  );
}
