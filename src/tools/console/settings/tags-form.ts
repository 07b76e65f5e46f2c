// The form for the tags of a bucket or an object.

import { withElements, xml } from '../xml.ts';
import { valueField, type SettingForm } from './form-model.ts';

export const TAGS_FORM: SettingForm = {
  title: 'Tags',
  subresource: 'tagging',
  absentCode: 'NoSuchTagSet',
  empty: xml('Tagging'),
  fields: [],
  list: {
    path: 'TagSet/Tag',
    noun: 'tag',
    create: () => xml('Tag', [xml('Key'), xml('Value')]),
    fields: [
      { ...valueField('Name', 'Key'), problemOf: (name) => (name === '' ? 'Enter a name.' : undefined) },
      // S3 requires the element even if the value is empty.
      {
        ...valueField('Value', 'Value'),
        write: (tag, value) => withElements(tag, 'Value', [xml('Value', value)]),
      },
    ],
  },
};
