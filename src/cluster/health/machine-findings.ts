// Declares the findings that a node makes on its own machine: what prevents its next start or endangers its
// data. The checks are in cluster/doctor, and the node lists their results in its status.

import { declareFindings, type Detection } from './findings.ts';
import type { NodeObservation } from './shard-state.ts';

const KEEP_RUNNING = 'Do not stop the node until this is corrected.';

export const MACHINE_KINDS = {
  'key-file-unusable': {
    severity: 'critical',
    meaning: 'A key file is missing, holds another key, or has a wrong owner or mode.',
    remedy: KEEP_RUNNING,
    check: 'files',
  },
  'file-unusable': {
    severity: 'critical',
    meaning: 'A node could not use another of its files or directories at its next start.',
    remedy: KEEP_RUNNING,
    check: 'files',
  },
  'certificate-unusable': {
    severity: 'critical',
    meaning: "The files of a node's certificate are invalid, or do not belong together.",
    remedy: KEEP_RUNNING,
    check: 'certificates',
  },
  // Every node finds this in its own view.
  'lifecycle-date-invalid': {
    severity: 'warning',
    meaning: 'An earlier release stored a lifecycle rule with a date that is no midnight UTC in ISO 8601.',
    remedy: 'That action of the rule does nothing until you put the configuration again.',
    check: 'lifecycle',
  },
  // These two are advice, because a trial may accept them.
  'unsafe-file-system': {
    severity: 'advice',
    meaning: 'Data is on tmpfs, an overlay, FUSE or a network file system.',
    remedy: 'Keep a copy of the data elsewhere until you have moved it.',
    check: 'file-system',
  },
  'nats-server-old': {
    severity: 'advice',
    meaning: 'A node uses a NATS server older than the supplied one.',
    remedy: 'An older server can delete the metadata after a passing disk error.',
    check: 'versions',
  },
} as const;

export type MachineCode = keyof typeof MACHINE_KINDS;
const finding = declareFindings(MACHINE_KINDS);

export function isMachineCode(code = ''): code is MachineCode {
  return Object.hasOwn(MACHINE_KINDS, code);
}

/** The codes of later releases are left out. */
export function machineFindingsOf(nodes: readonly NodeObservation[]): readonly Detection[] {
  const all = nodes.flatMap(({ id, status }) =>
    (status?.machine_findings ?? []).flatMap(({ code, detail, remedy = '' }) =>
      isMachineCode(code) ? finding(code, [id], `Node ${id}: ${detail} ${remedy}`) : [],
    ),
  );
  const ofRules = all.find(({ code }) => code === 'lifecycle-date-invalid');
  return all.filter((one) => one === ofRules || one.code !== ofRules?.code);
}
