// A form changes only what the user edited, and warns before deletions and irreversible changes.

import { describe, expect, test } from '@jest/globals';
import { allowsEveryone, exposureOf } from '../../../../src/tools/console/public-access.ts';
import { CORS_FORM } from '../../../../src/tools/console/settings/cors-form.ts';
import { ENCRYPTION_FORM } from '../../../../src/tools/console/settings/encryption-form.ts';
import { CHECKED, problemIn, unknownParts } from '../../../../src/tools/console/settings/form-model.ts';
import { LIFECYCLE_FORM } from '../../../../src/tools/console/settings/lifecycle-form.ts';
import { OBJECT_LOCK_FORM } from '../../../../src/tools/console/settings/object-lock-form.ts';
import { PUBLIC_ACCESS_FORM } from '../../../../src/tools/console/settings/public-access-form.ts';
import { REPLICATION_FORM } from '../../../../src/tools/console/settings/replication-form.ts';
import { indentedXml, xml, xmlText } from '../../../../src/tools/console/xml.ts';
import { edited, tree } from '../../../support/console.ts';

const TAG = '<Tag><Key>k</Key><Value> v </Value></Tag>';
const EXPIRY = '<Expiration><Days>30</Days></Expiration>';
const rule = (content, status = 'Enabled') =>
  tree(`<Rule><ID>r</ID><Status>${status}</Status>${content}</Rule>`);
const rules = (...items) => xml('Configuration', items);

test('text is escaped, and white space in it is kept', () => {
  const element = xml('A', [xml('B', ' <i>&\r ')]);
  expect(xmlText(element)).toBe('<A><B> &#60;i&#62;&#38;&#13; </B></A>');
  expect(indentedXml(element)).toBe('<A>\n  <B> &#60;i&#62;&#38;&#13; </B>\n</A>');
});

describe('lifecycle', () => {
  const { list, warningsOf } = LIFECYCLE_FORM;

  test('an edit keeps the elements that the form does not know, and lists them', () => {
    const withDays = (days) =>
      rule(
        `<Filter>${TAG}</Filter><Future><A>1</A></Future><Expiration><Days>${days}</Days><B/></Expiration>`,
      );
    expect(edited(list, withDays(30), { 'Expire objects': '7' })).toEqual(withDays(7));
    expect(unknownParts(list, withDays(30)).map(({ name }) => name)).toEqual([
      'Filter',
      'Future',
      'Expiration',
    ]);
    expect(unknownParts(list, rule(`<Filter/>${EXPIRY}`))).toEqual([]);
  });

  test.each([
    ['<Filter/>', 'a/', '<Filter><Prefix>a/</Prefix></Filter>'],
    ['<Filter><Prefix>a/</Prefix></Filter>', '', '<Filter/>'],
    ['<Prefix>a/</Prefix>', '', '<Prefix/>'],
    [`<Filter>${TAG}</Filter>`, ' a', `<Filter><And><Prefix> a</Prefix>${TAG}</And></Filter>`],
    [`<Filter><And><Prefix>a</Prefix>${TAG}</And></Filter>`, '', `<Filter>${TAG}</Filter>`],
    [
      `<Filter><And><Prefix>a</Prefix>${TAG}<C/></And></Filter>`,
      '',
      `<Filter><And>${TAG}<C/></And></Filter>`,
    ],
  ])('%s with the prefix "%s" keeps its other conditions', (before, prefix, after) => {
    expect(edited(list, rule(before), { 'Key prefix': prefix })).toEqual(rule(after));
  });

  test.each([
    [`<Filter/>${EXPIRY}`, /every object in the whole bucket 30 days after/],
    [`<Prefix/>${EXPIRY}`, /whole bucket/],
    [`<Filter><Prefix>a/</Prefix></Filter>${EXPIRY}`, /key begins with "a\/"/],
    [
      `<Filter>${TAG}</Filter><Expiration><Date>2030-01-01T00:00:00Z</Date></Expiration>`,
      /filter from 2030-01-01/,
    ],
    [
      '<Filter/><NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays></NoncurrentVersionExpiration>',
      /old versions/,
    ],
  ])('%s must be confirmed when it is new or enabled, and not otherwise', (content, warning) => {
    const [enabled, disabled] = [rules(rule(content)), rules(rule(content, 'Disabled'))];
    expect(warningsOf(rules(), enabled)).toEqual([expect.stringMatching(warning)]);
    expect(warningsOf(disabled, enabled)).toHaveLength(1);
    expect([...warningsOf(enabled, enabled), ...warningsOf(enabled, disabled)]).toEqual([]);
  });

  test('a rule without an action, or with two kinds of expiration, is not saved', () => {
    const both = edited(list, rule(EXPIRY), { 'Remove delete markers': CHECKED });
    expect(problemIn(LIFECYCLE_FORM, rules(rule(EXPIRY), list.create([])))).toMatch(/^Rule 2: Choose/);
    expect(problemIn(LIFECYCLE_FORM, rules(both))).toMatch(/Use two rules/);
  });
});

describe('Object Lock', () => {
  const { empty, warningsOf } = OBJECT_LOCK_FORM;
  const lock = (element, values) => edited(OBJECT_LOCK_FORM, element, values);
  const enabled = lock(empty, { Enable: CHECKED });
  const governance = lock(enabled, { Default: 'GOVERNANCE', Period: '2', Unit: 'Years' });
  const compliance = lock(governance, { Default: 'COMPLIANCE' });

  test('enabling it and every change of a COMPLIANCE period must be confirmed', () => {
    expect(warningsOf(empty, enabled)).toEqual([expect.stringMatching(/never be disabled/)]);
    expect(warningsOf(enabled, governance)).toEqual([]);
    expect(warningsOf(governance, compliance)).toEqual([expect.stringMatching(/COMPLIANCE.* 2 years/)]);
    expect(warningsOf(compliance, lock(compliance, { Unit: 'Days' }))).toEqual([
      expect.stringMatching(/2 days/),
    ]);
  });

  test('a period that was typed before the retention was switched off is not saved', () => {
    expect(lock(governance, { Default: '', Period: '9' })).toEqual(enabled);
  });
});

test('a CORS origin is refused if no browser can send it', () => {
  const isRefused = (origin) => {
    const rule = edited(CORS_FORM.list, CORS_FORM.list.create([]), { 'Allowed origins': origin });
    return problemIn(CORS_FORM, xml('CORSConfiguration', [rule])) !== undefined;
  };
  const good = [
    '*',
    'null',
    'https://a.example',
    'https://*.example',
    '*.example',
    'http://localhost:*',
    'capacitor://localhost',
    'http://[::1]:8080',
  ];
  const bad = [
    '',
    'https://a.example/',
    'a.example',
    'https://a.example,https://b.example',
    'https://A.example',
    'https://a.example:443',
    'https://*.example/*',
    '*.example/',
  ];
  expect([...good, ...bad].filter(isRefused)).toEqual(bad);
});

test('going back to the cluster key drops the KMS key and keeps the SSE-C block', () => {
  const blocked = edited(ENCRYPTION_FORM, ENCRYPTION_FORM.empty, { Refuse: CHECKED });
  const kms = edited(ENCRYPTION_FORM, blocked, { Encrypt: 'aws:kms', 'KMS key': 'alias/a' });
  expect(xmlText(kms)).toContain('<KMSMasterKeyID>alias/a<');
  expect(edited(ENCRYPTION_FORM, kms, { Encrypt: 'AES256', 'KMS key': 'alias/b' })).toEqual(blocked);
});

test('a change of the destination bucket keeps the site and the account, and must be confirmed', () => {
  const to = (bucket) =>
    rule(`<Destination><Bucket>arn:aws:s3:west::${bucket}</Bucket><Account>1</Account></Destination>`);
  expect(edited(REPLICATION_FORM.list, to('a'), { 'Destination bucket': 'b' })).toEqual(to('b'));
  expect(REPLICATION_FORM.warningsOf(rules(to('a')), rules(to('b')))).toEqual([
    expect.stringMatching(/west::a stops/),
  ]);
});

describe('public access', () => {
  const policy = (isPublic) => tree(`<PolicyStatus><IsPublic>${isPublic}</IsPublic></PolicyStatus>`);
  const acl = (group) =>
    tree(
      `<A><AccessControlList><Grant><Grantee><URI>groups/${group}</URI></Grantee></Grant></AccessControlList></A>`,
    );
  const block = (label) => edited(PUBLIC_ACCESS_FORM, PUBLIC_ACCESS_FORM.empty, { [label]: CHECKED });

  test.each([
    ['public', policy(true), undefined, undefined],
    ['public', policy(false), acl('AllUsers'), block('Ignore an existing public policy')],
    ['public', policy(true), acl('LogDelivery'), block('Refuse new public policies')],
    ['not public', policy(true), acl('LogDelivery'), block('Ignore an existing public policy')],
    ['not public', policy(false), acl('AuthenticatedUsers'), block('Ignore existing public ACLs')],
    ['unknown', undefined, acl('LogDelivery'), undefined],
  ])('case %#: the bucket is %s', (exposure, policyStatus, grants, blocks) => {
    expect(exposureOf({ policyStatus, acl: grants, block: blocks })).toBe(exposure);
  });

  test('lifting a block must be confirmed, and adding one need not', () => {
    const { empty, warningsOf } = PUBLIC_ACCESS_FORM;
    expect(warningsOf(block('Refuse new public ACLs'), empty)).toHaveLength(1);
    expect(warningsOf(empty, block('Refuse new public ACLs'))).toEqual([]);
  });

  test.each([
    [{ Effect: 'Allow', Principal: '*' }, true],
    [[{ Effect: 'Allow', Principal: { AWS: ['1', '*'] } }], true],
    [{ Effect: 'Deny', Principal: '*' }, false],
    [{ Effect: 'Allow', Principal: { AWS: '111111111111' }, Resource: '*' }, false],
  ])('the statement %j allows everyone: %s', (Statement, expected) => {
    expect(allowsEveryone(JSON.stringify({ Statement }))).toBe(expected);
  });
});
