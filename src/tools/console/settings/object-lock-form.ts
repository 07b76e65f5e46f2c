// The form for Object Lock and its default retention. The user confirms what cannot be undone.

import { countText } from '../format.ts';
import { elements, textIn, withElements, withTexts, xml, type Xml } from '../xml.ts';
import { changedItems, switchField, valueField, type Field, type SettingForm } from './form-model.ts';

const RETENTION = 'Rule/DefaultRetention';
const MODE = `${RETENTION}/Mode`;

const isEnabled = (lock: Xml): boolean => textIn(lock, 'ObjectLockEnabled') === 'Enabled';
const hasMode = (lock: Xml): boolean => textIn(lock, MODE) !== '';
const unitOf = (lock: Xml): string => (elements(lock, `${RETENTION}/Years`).length > 0 ? 'Years' : 'Days');
const periodOf = (lock: Xml): string => textIn(lock, `${RETENTION}/${unitOf(lock)}`);

const MODE_FIELD: Field = {
  ...valueField('Default retention', MODE, {
    kind: 'select',
    options: {
      '': 'None',
      GOVERNANCE: 'Governance (can be bypassed)',
      COMPLIANCE: 'Compliance (irreversible)',
    },
  }),
  width: 'wide',
  applies: isEnabled,
  write: (lock, mode) => (mode === '' ? withElements(lock, RETENTION, []) : withTexts(lock, MODE, mode)),
};

const PERIOD_FIELD: Field = {
  label: 'Period',
  control: { kind: 'number', min: 1 },
  paths: [`${RETENTION}/Days`, `${RETENTION}/Years`],
  applies: hasMode,
  read: periodOf,
  write: (lock, period) => withTexts(lock, `${RETENTION}/${unitOf(lock)}`, period),
};

const UNIT_FIELD: Field = {
  label: 'Unit',
  control: { kind: 'select', options: { Days: 'days', Years: 'years' } },
  paths: [],
  applies: hasMode,
  read: unitOf,
  write: (lock, unit) => withTexts(PERIOD_FIELD.write(lock, ''), `${RETENTION}/${unit}`, periodOf(lock)),
};

export const OBJECT_LOCK_FORM: SettingForm = {
  title: 'Object Lock',
  subresource: 'object-lock',
  absentCode: 'ObjectLockConfigurationNotFoundError',
  empty: xml('ObjectLockConfiguration'),
  fields: [
    { ...switchField('Enable Object Lock', 'ObjectLockEnabled', 'Enabled', ''), isFixed: isEnabled },
    MODE_FIELD,
    PERIOD_FIELD,
    UNIT_FIELD,
  ],
  problemOf: (lock) => (hasMode(lock) && periodOf(lock) === '' ? 'Enter the retention period.' : undefined),
  warningsOf,
};

function warningsOf(before: Xml, after: Xml): readonly string[] {
  const period = countText(Number(periodOf(after)), unitOf(after) === 'Years' ? 'year' : 'day');
  const enabling = 'Object Lock can never be disabled again, and versioning can no longer be suspended.';
  const compliance =
    `In COMPLIANCE mode, no one can delete a new version for ${period}, not even an operator. ` +
    'Changing this setting later does not release those versions or their disk space.';
  const isCompliance =
    textIn(after, MODE).trim() === 'COMPLIANCE' && changedItems(before, after, 'Rule').length > 0;
  return [...(isEnabled(before) ? [] : [enabling]), ...(isCompliance ? [compliance] : [])];
}
