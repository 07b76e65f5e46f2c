// Declares the operations on a bucket's CORS configuration, and the CORS preflight.

import { operation } from '../declaration.ts';
import { bucket, ofBucket } from '../members.ts';
import { text, integer, flag, list, object, INT32_MAX } from '../shape.ts';
import { BUCKET_ERRORS, BUCKET_CHANGE_ERRORS } from './shared.ts';

/** `leastAgeS` is a parameter because a request may have a lower age than a stored rule. */
const corsRule = (leastAgeS: number) =>
  object(
    {
      ID: text(1024, 'Name of the rule, at most 255 characters.').optional(),
      AllowedHeaders: list(
        1000,
        text(1024, 'A header.'),
        'Request headers that a preflight may ask for; one `*` each.',
      )
        .element('AllowedHeader')
        .optional(),
      AllowedMethods: list(100, text(64, 'A method.'), 'GET, PUT, HEAD, POST, DELETE.').element(
        'AllowedMethod',
      ),
      AllowedOrigins: list(1000, text(1024, 'An origin.'), 'Origins; one `*` each.').element('AllowedOrigin'),
      ExposeHeaders: list(1000, text(1024, 'A header.'), 'Reply headers that scripts may read.')
        .element('ExposeHeader')
        .optional(),
      MaxAgeSeconds: integer([leastAgeS, INT32_MAX], 'How long browsers cache a preflight.').optional(),
    },
    'A CORS rule.',
  );

export const getBucketCors = operation('GetBucketCors', {
  kind: 'read-bucket-or-snapshot',
  about: 'Reads the CORS configuration of a bucket.',
  http: 'GET bucket?cors',
  action: 's3:GetBucketCORS',
  errors: [...BUCKET_ERRORS, 'NoSuchCORSConfiguration'],
  request: ofBucket,
  replyDocument: 'CORSConfiguration',
  reply: { CORSRules: list(1000, corsRule(0), 'Rules; the first match applies.').element('CORSRule') },
});

export const putBucketCors = operation('PutBucketCors', {
  kind: 'edit',
  about: 'Sets the CORS configuration of a bucket.',
  http: 'PUT bucket?cors',
  action: 's3:PutBucketCORS',
  errors: [...BUCKET_CHANGE_ERRORS, 'InvalidRequest', 'MalformedXML'],
  request: {
    ...ofBucket,
    CORSConfiguration: object(
      {
        CORSRules: list(1000, corsRule(-INT32_MAX), 'Rules; the first match applies.').element('CORSRule'),
      },
      'The configuration.',
    ).document('CORSConfiguration'),
  },
  reply: {},
});

export const deleteBucketCors = operation('DeleteBucketCors', {
  kind: 'change',
  withdrawsAccess: true,
  about: 'Deletes the CORS configuration of a bucket; succeeds if there is none.',
  http: 'DELETE bucket?cors',
  action: 's3:PutBucketCORS',
  errors: BUCKET_CHANGE_ERRORS,
  request: ofBucket,
  reply: {},
});

export const optionsObject = operation('OptionsObject', {
  kind: 'read',
  about: 'Asks what a browser may do from another origin (CORS preflight). Needs no account.',
  support: { remark: 'the CORS preflight' },
  errors: [...BUCKET_ERRORS, 'AccessForbidden', 'BadRequest'],
  request: {
    Bucket: bucket,
    Origin: text(2048, 'Origin of the script.'),
    RequestMethod: text(64, 'Intended request method.'),
    RequestHeaders: list(1000, text(1024, 'A header.'), 'Intended request headers.').optional(),
    Key: text(1024, 'Key of the object; absent for the bucket.').optional(),
  },
  reply: {
    AllowOrigin: text(2048, 'Allowed origin.'),
    AllowMethods: list(100, text(64, 'A method.'), 'Allowed methods.'),
    AllowHeaders: list(1000, text(1024, 'A header.'), 'Which headers may be sent.'),
    ExposeHeaders: list(1000, text(1024, 'A header.'), 'Which headers may be read.'),
    MaxAgeSeconds: integer(INT32_MAX, 'How long to cache this.').optional(),
    AllowCredentials: flag('Whether cookies are allowed.'),
  },
});
