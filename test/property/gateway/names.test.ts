// Names survive the gateway: every key through the path, through documents and through listings.

import { describe, expect, test } from '@jest/globals';
import fc from 'fast-check';
import { parseTarget } from '../../../src/gateway/request-target.ts';
import { document, leaf, parseXml } from '../../../src/gateway/xml.ts';
import { receivedText, sendableText } from '../../../src/gateway/header-text.ts';
import { bucketNameProblem } from '../../../src/core/bucket-name.ts';

const key = fc
  .oneof(
    fc.string({ unit: 'binary', minLength: 1, maxLength: 40 }),
    fc.string({
      unit: fc.constantFrom('/', '.', '+', '%', ' ', '?', '#', '&', 'ü', 'e\u0301', '%2F', '%', '\\'),
      minLength: 1,
      maxLength: 30,
    }),
  )
  .filter((text) => text.isWellFormed());

/** The Char of XML 1.0, negated. */
const UNWRITABLE = /[^\t\n\r\u0020-\ud7ff\ue000-\ufffd\u{10000}-\u{10ffff}]/u;

describe('keys', () => {
  test('come out of the path as they went in, whatever they contain', () => {
    fc.assert(
      fc.property(key, fc.boolean(), (text, slashesToo) => {
        const encoded = encodeURIComponent(text);
        const path = slashesToo ? encoded : encoded.replaceAll('%2F', '/');
        expect(parseTarget(`/bkt/${path}`)).toMatchObject({
          level: 'object',
          bucket: 'bkt',
          key: text,
        });
      }),
    );
  });

  test('may arrive as raw UTF-8 bytes', () => {
    const raw = Buffer.from('/bkt/grüße').toString('latin1');
    expect(parseTarget(raw).key).toBe('grüße');
  });

  test('come out of a document as they went in, unless XML 1.0 has no word for them', () => {
    fc.assert(
      fc.property(key, (text) => {
        const read = (): unknown =>
          parseXml(document('Delete', leaf('Key', text)), 'Delete').child('Key')?.text;
        if (UNWRITABLE.test(text)) expect(read).toThrow(expect.objectContaining({ code: 'MalformedXML' }));
        else expect(read()).toBe(text);
      }),
    );
    for (const character of ['\u0000', '\u0010', '\u001f', '\ufffe', '\uffff'])
      for (const written of [character, `&#${character.charCodeAt(0)};`])
        expect(() => parseXml(`<a>${written}</a>`, 'a').text).toThrow(
          expect.objectContaining({ code: 'MalformedXML' }),
        );
    expect(parseXml('<a>&#9;&#xA;&#xD;&#xFFFD;&#x10FFFF;</a>', 'a').text).toBe('\t\n\r\ufffd\u{10ffff}');
  });

  test('control characters are written as references, so that a document stays one', () => {
    expect(leaf('Key', 'a\u0001\r<&>"')).toBe('<Key>a&#x1;&#xD;&lt;&amp;&gt;&quot;</Key>');
  });
});

describe('header text', () => {
  test('comes out as it went in, and can always be sent', () => {
    fc.assert(
      fc.property(fc.string({ unit: 'binary', maxLength: 30 }), (text) => {
        const sent = sendableText(text);
        expect(sent).toMatch(/^[\t\u0020-\u007e\u0080-\u00ff]*$/);
        if (!sent.startsWith('=?')) expect(receivedText(sent)).toBe(text);
      }),
    );
  });
});

describe('bucket names', () => {
  test.each(['abc', 'a.b-c', '0a0', 'a'.repeat(63)])('%s is one', (name) => {
    expect(bucketNameProblem(name)).toBeUndefined();
  });

  test.each([
    ...[
      '',
      'ab',
      'a'.repeat(64),
      'Abc',
      'a_b',
      '-abc',
      'abc-',
      '.abc',
      'a..b',
      'a.-b',
      'a-.b',
      '1.2.3.4',
      'ab c',
      'äbc',
    ],
    ...[
      'xn--abc',
      'sthree-x',
      'amzn-s3-demo-x',
      'abc-s3alias',
      'abc--ol-s3',
      'abc.mrap',
      'abc--x-s3',
      'abc--table-s3',
    ],
  ])('%j is none', (name) => {
    expect(bucketNameProblem(name)).toBeDefined();
  });
});
