// The form for lifecycle rules. The user confirms every new or changed rule that deletes objects.

import { countText, nameText } from '../format.ts';
import { elements, textIn, xml, type Xml } from '../xml.ts';
import { changedItems, conditionsOf, newRule, PREFIX_FIELD, switchField, valueField } from './form-model.ts';
import type { Field, SettingForm } from './form-model.ts';

const MARKERS = 'Expiration/ExpiredObjectDeleteMarker';
const CONDITIONS = new Set(['ID', 'Status', 'Prefix', 'Filter']);

function positive(label: string, path: string): Field {
  return valueField(label, path, { kind: 'number', min: 1 });
}

export const LIFECYCLE_FORM: SettingForm = {
  title: 'Lifecycle',
  subresource: 'lifecycle',
  absentCode: 'NoSuchLifecycleConfiguration',
  empty: xml('LifecycleConfiguration'),
  keptHeaders: ['x-amz-transition-default-minimum-object-size'],
  fields: [],
  list: {
    path: 'Rule',
    noun: 'rule',
    create: (others) => newRule(others),
    fields: [
      valueField('Name', 'ID'),
      PREFIX_FIELD,
      positive('Expire objects after (days)', 'Expiration/Days'),
      positive('Abort incomplete uploads after (days)', 'AbortIncompleteMultipartUpload/DaysAfterInitiation'),
      positive('Delete old versions after (days)', 'NoncurrentVersionExpiration/NoncurrentDays'),
      positive('Old versions to keep', 'NoncurrentVersionExpiration/NewerNoncurrentVersions'),
      switchField('Remove delete markers that have no versions', MARKERS, 'true', ''),
      switchField('Enabled', 'Status'),
    ],
    problemOf,
  },
  warningsOf: (before, after) => changedItems(before, after, 'Rule').flatMap(deletionsOf),
};

function problemOf(rule: Xml): string | undefined {
  if (rule.children.every(({ name }) => CONDITIONS.has(name))) return 'Choose at least one action.';
  const [expiration = xml('Expiration')] = elements(rule, 'Expiration');
  if (expiration.children.length <= 1) return undefined;
  return textIn(rule, MARKERS) === ''
    ? 'A rule expires objects either after some days or on a date. Edit the XML to remove the date.'
    : 'A rule either expires objects or removes delete markers. Use two rules.';
}

function deletionsOf(rule: Xml): readonly string[] {
  if (textIn(rule, 'Status') !== 'Enabled') return [];
  const name = `The rule "${nameText(textIn(rule, 'ID'))}"`;
  const days = textIn(rule, 'Expiration/Days');
  const date = textIn(rule, 'Expiration/Date');
  const when =
    days === '' ? `from ${date.slice(0, 10)} on` : `${countText(Number(days), 'day')} after it was written`;
  const expiry = `${name} deletes ${scopeOf(rule)} ${when}, including existing objects. Without versioning, this is permanent.`;
  const versions = `${name} permanently deletes old versions of ${scopeOf(rule)}.`;
  return [
    ...(days === '' && date === '' ? [] : [expiry]),
    ...elements(rule, 'NoncurrentVersionExpiration').map(() => versions),
  ];
}

function scopeOf(rule: Xml): string {
  const prefix = PREFIX_FIELD.read(rule);
  const hasOthers = conditionsOf(rule).some(({ name }) => name !== 'Prefix');
  if (prefix === '')
    return hasOthers ? 'every object that matches its filter' : 'every object in the whole bucket';
  return `every ${hasOthers ? 'matching ' : ''}object whose key begins with "${nameText(prefix)}"`;
}
