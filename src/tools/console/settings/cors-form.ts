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
      },
      { ...linesField('Allowed request headers', 'AllowedHeader'), hint: 'One on each line, or * for all.' },
      { ...linesField('Exposed response headers', 'ExposeHeader'), hint: 'One on each line, such as ETag.' },
      valueField('Cache preflights for (seconds)', 'MaxAgeSeconds', { kind: 'number', min: 0 }),
      ...['GET', 'HEAD', 'PUT', 'POST', 'DELETE'].map(methodField),
    ],
    problemOf: (rule) => {
      if (elements(rule, 'AllowedOrigin').length === 0) return 'Enter at least one origin.';
      return elements(rule, METHOD).length === 0 ? 'Choose at least one method.' : undefined;
    },
  },
};
