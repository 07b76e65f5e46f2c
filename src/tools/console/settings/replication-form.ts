// The form for replication rules.

import { nameText } from '../format.ts';
import { elements, textIn, withTexts, xml, type Xml } from '../xml.ts';
import {
  newRule,
  PREFIX_FIELD,
  switchField,
  valueField,
  type Field,
  type SettingForm,
} from './form-model.ts';

const DESTINATION = 'Destination/Bucket';
const REPLICA_KEY = 'Destination/EncryptionConfiguration/ReplicaKmsKeyID';
const KMS_OBJECTS = 'SourceSelectionCriteria/SseKmsEncryptedObjects/Status';

/** One part of `arn:aws:s3:SITE::BUCKET`. */
function arnField(label: string, index: number): Field {
  const partsOf = (rule: Xml): readonly string[] => textIn(rule, DESTINATION).split(':');
  return {
    label,
    control: { kind: 'text' },
    paths: [DESTINATION],
    read: (rule) => partsOf(rule)[index] ?? '',
    write: (rule, value) => {
      const parts = ['arn', 'aws', 's3', '', '', ''].map((fallback, at) => partsOf(rule)[at] ?? fallback);
      return withTexts(rule, DESTINATION, parts.with(0, 'arn').with(index, value.trim()).join(':'));
    },
  };
}

const BUCKET_FIELD: Field = {
  ...arnField('Destination bucket', 5),
  problemOf: (name) => (name === '' ? 'Enter the destination bucket.' : undefined),
};

/** S3 requires the key and the switch for SSE-KMS objects together. */
const REPLICA_KEY_FIELD: Field = {
  ...valueField('KMS key at the destination', REPLICA_KEY),
  hint: 'Empty: SSE-KMS objects are not replicated.',
  paths: [REPLICA_KEY, KMS_OBJECTS],
  write: (rule, key) =>
    withTexts(withTexts(rule, REPLICA_KEY, key), KMS_OBJECTS, key === '' ? '' : 'Enabled'),
};

export const REPLICATION_FORM: SettingForm = {
  title: 'Replication',
  subresource: 'replication',
  absentCode: 'ReplicationConfigurationNotFoundError',
  empty: xml('ReplicationConfiguration', [xml('Role')]),
  fields: [],
  ignored: ['Role'],
  list: {
    path: 'Rule',
    noun: 'rule',
    create: (others) => {
      const highest = Math.max(0, ...others.map((rule) => Number(textIn(rule, 'Priority'))));
      const markers = xml('DeleteMarkerReplication', [xml('Status', 'Disabled')]);
      return newRule(others, xml('Priority', String(highest + 1)), markers);
    },
    fields: [
      valueField('Name', 'ID'),
      PREFIX_FIELD,
      { ...arnField('Destination site', 3), hint: 'May be empty if the bucket can use only one site.' },
      BUCKET_FIELD,
      REPLICA_KEY_FIELD,
      {
        ...valueField('Priority', 'Priority', { kind: 'number', min: 0 }),
        hint: 'If several rules match, the highest wins.',
      },
      switchField('Replicate existing objects', 'ExistingObjectReplication/Status'),
      switchField('Replicate delete markers', 'DeleteMarkerReplication/Status'),
      switchField('Replicate changes to replicas', 'SourceSelectionCriteria/ReplicaModifications/Status'),
      switchField('Enabled', 'Status'),
    ],
  },
  warningsOf: (before, after) => {
    const remaining = destinationsOf(after);
    const stopped = [...destinationsOf(before)].filter((destination) => !remaining.has(destination));
    return stopped.map((arn) => `Replication to ${nameText(arn)} stops. Existing replicas are kept.`);
  },
};

function destinationsOf(replication: Xml): ReadonlySet<string> {
  const enabled = elements(replication, 'Rule').filter((rule) => textIn(rule, 'Status') === 'Enabled');
  return new Set(enabled.map((rule) => textIn(rule, DESTINATION)));
}
