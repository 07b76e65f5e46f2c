// Names survive the gateway: every key through the path, through documents and through listings.

import { describe, expect, test } from '@jest/globals';
import { documentLimitsOf } from '../../../../src/contracts/document-limits.ts';
import { readXmlBody } from '../../../../src/s3/gateway/request-document.ts';
import { parseTarget } from '../../../../src/s3/gateway/request-target.ts';
import { parseXml } from '../../../../src/s3/gateway/xml-parser.ts';
import { document, leaf } from '../../../../src/s3/gateway/xml.ts';
import { receivedText, sendableText } from '../../../../src/s3/gateway/header-text.ts';
import { bucketNameProblem } from '../../../../src/base/core/bucket-name.ts';
import fc from '../../../support/fast-check.ts';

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
  test('round-trip through the path, whatever they contain', () => {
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

  test('round-trip through an XML document, unless XML 1.0 cannot represent them', () => {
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

  test('control characters are written as character references, so that the document stays well-formed', () => {
    expect(leaf('Key', 'a\u0001\r<&>"')).toBe('<Key>a&#x1;&#xD;&lt;&amp;&gt;&quot;</Key>');
  });
});

describe('XML', () => {
  test('may have prefixes, attributes, comments and any line ends', () => {
    const text = `<?xml version="1.0"?>\r\n<s3:a xmlns:s3='x' b = ">"><!-- <c> --><c>1<?p?>\r\n2</c ><d /></s3:a>\n`;
    const root = parseXml(text, 'a');
    expect([root.child('c').text, root.overlooked.element, root.child('d').text]).toEqual(['1\n2', 'd', '']);
  });

  test.each([
    ...[
      '',
      '<b/>',
      '<a>',
      '<a></b>',
      '<a></ab>',
      '<a></a/>',
      '<a/><a/>',
      '<a/>x',
      'x<a/>',
      '</a>',
      '<a><</a>',
    ],
    ...[
      '<a b=c/>',
      '<a b/>',
      '<a b="" b=""/>',
      '<a b="<"/>',
      '<a/><!--',
      '<a><1/></a>',
      '<a>&</a>',
      '<a>&b;</a>',
    ],
    ...['<!DOCTYPE a><a/>', '<a><![CDATA[x]]></a>'],
  ])('%j is malformed', (text) => {
    expect(() => parseXml(text, 'a').text).toThrow(expect.objectContaining({ code: 'MalformedXML' }));
  });

  test('a long document parses the same however it is split', async () => {
    const arrivals = [
      fc.array(fc.constantFrom('ü&<', '😀', 'a\r', ' '), { minLength: 1 }),
      fc.integer({ min: 999, max: 300_000 }),
    ];
    await fc.assert(
      fc.asyncProperty(...arrivals, async (parts, chunkBytes) => {
        const keys = Array.from({ length: 1000 }, (_, at) => parts[at % parts.length].repeat(at % 90));
        const entries = keys.map((one) => `<!--${'<'.repeat(150)}-->${leaf('Key', one)}`);
        const whole = Buffer.from(document('Delete', ...entries));
        async function* bytes() {
          for (let at = 0; at < whole.length; at += chunkBytes) yield whole.subarray(at, at + chunkBytes);
        }
        const root = await readXmlBody(
          { bytes: bytes(), claims: () => [] },
          'Delete',
          documentLimitsOf('DeleteObjects'),
        );
        expect(root.children('Key').map(({ text }) => text)).toEqual(keys);
      }),
      { numRuns: 8, seed: 1 },
    );
  });
});

describe('header text', () => {
  test('round-trips, and can always be sent', () => {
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
  test.each(['abc', 'a.b-c', '0a0', 'a'.repeat(63)])('%s is valid', (name) => {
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
  ])('%j is invalid', (name) => {
    expect(bucketNameProblem(name)).toBeDefined();
  });
});
