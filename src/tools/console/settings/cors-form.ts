// The form for CORS rules.

import { elements, withTexts, xml } from '../xml.ts';
import { CHECKED, linesField, textsIn, valueField, type Field, type SettingForm } from './form-model.ts';

const METHOD = 'AllowedMethod';

function methodField(method: string): Field {
  return {
    label: method,
    width: 'narrow',
    control: { kind: 'checkbox' },
    paths: [METHOD],
    read: (rule) => (textsIn(rule, METHOD).includes(method) ? CHECKED : ''),
    write: (rule, value) => {
      const others = textsIn(rule, METHOD).filter((other) => other !== method);
      return withTexts(rule, METHOD, ...others, value === CHECKED ? method : '');
    },
  };
}

/** Browsers send a scheme, a host in lower case, and a port unless it is the default. */
function originOf(text: string): string | undefined {
  if (!URL.canParse(text)) return undefined;
  const { protocol, host } = new URL(text);
  return host === '' ? undefined : `${protocol}//${host}`;
}

/** What a wildcard may stand for, in each part of an origin. */
const WILDCARD_SAMPLES = ['', 'a', '1', 'https', 'https://a', '://a'];

function originProblem(pattern: string): string | undefined {
  if (/[\s,]/.test(pattern)) return `Put each origin of "${pattern}" on a line of its own.`;
  if (pattern.indexOf('*') !== pattern.lastIndexOf('*')) return `"${pattern}" may have only one *.`;
  const samples = WILDCARD_SAMPLES.map((sample) => pattern.replace('*', sample));
  if (pattern === 'null' || samples.some((sample) => originOf(sample) === sample)) return undefined;
  const meant = originOf(pattern) ?? originOf(`https://${pattern}`) ?? 'https://www.example.com';
  return `No browser sends the origin "${pattern}". Write a scheme and a host without a path, such as ${meant}`;
}

export const CORS_FORM: SettingForm = {
  title: 'CORS',
  subresource: 'cors',
  absentCode: 'NoSuchCORSConfiguration',
  empty: xml('CORSConfiguration'),
  fields: [],
  list: {
    path: 'CORSRule',
    noun: 'rule',
    create: () => xml('CORSRule', [xml(METHOD, 'GET')]),
    fields: [
      {
        ...linesField('Allowed origins', 'AllowedOrigin'),
        hint: 'One on each line, such as https://www.example.com, or * for all.',
        problemOf: (lines) =>
          lines === ''
            ? 'Enter at least one origin.'
            : lines.split('\n').flatMap((line) => originProblem(line) ?? [])[0],
      },
      { ...linesField('Allowed request headers', 'AllowedHeader'), hint: 'One on each line, or * for all.' },
      { ...linesField('Exposed response headers', 'ExposeHeader'), hint: 'One on each line, such as ETag.' },
      valueField('Cache preflights for (seconds)', 'MaxAgeSeconds', { kind: 'number', min: 0 }),
      ...['GET', 'HEAD', 'PUT', 'POST', 'DELETE'].map(methodField),
    ],
    problemOf: (rule) => (elements(rule, METHOD).length === 0 ? 'Choose at least one method.' : undefined),
  },
};
