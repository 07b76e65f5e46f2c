// The differences from MinIO that need no action, and that docs/reference/minio.md omits.

/** By area. Each row has the form `case | MinIO | here`. */
export const MINOR_DIFFERENCES = {
  keys: [
    'the key a//b or / | 400 XMinioInvalidObjectName | 200',
    'a key with a segment of over 255 bytes | 400 XMinioInvalidObjectName | 200',
    'a key with the segment . or .. | 400 XMinioInvalidResourceName | 200',
    'UploadPartCopy from the key /a/b | 400 XMinioInvalidObjectName | 200',
    'the reply to a form with the key /a/b | 201 a/b | 201 /a/b',
  ],
  documents: [
    'AbortIncompleteMultipartUpload alone | 400 InvalidArgument | 200',
    'CORS rules | 501 NotImplemented | 200',
    'reading the encryption of a new bucket | 404 ServerSideEncryptionConfigurationNotFoundError | 200',
  ],
  state: [
    'suspending versioning | 200 | 404 NoSuchBucket',
    'enabling Object Lock later | 409 InvalidBucketState | 404 NoSuchBucket',
    'PUT ?lifecycle | 200 | 404 NoSuchBucket',
    'GET ?tagging | 404 NoSuchTagSet | 404 NoSuchBucket',
    'DELETE ?tagging | 204 | 404 NoSuchBucket',
  ],
  signatures: [
    'a presigned URL with a Bearer token | 400 InvalidRequest | 200',
    'a public read with a Basic login | 400 InvalidRequest | 200',
    'an upload in HTTP chunks, without a length | 411 MissingContentLength | 501 NotImplemented',
    'an unsigned host, or unsigned metadata with a presigned URL | 400 AccessDenied | 403 AccessDenied',
    'a signed header is missing | 400 AccessDenied | 403 SignatureDoesNotMatch',
    'the signed payload hash is missing | 400 AccessDenied | 400 InvalidRequest',
    'a signature for another service | 400 AuthorizationParametersError | 400',
  ],
  'optional headers': [
    'PUT ?lifecycle | 500 InternalError | 200',
    'PUT /k?legal-hold | 500 InternalError | 200',
    'PUT /k?retention | 500 InternalError | 200',
    'POST ?delete | 500 InternalError | 200',
  ],
  forms: ['a Bearer token | 400 InvalidRequest | 204'],
  'host names': [
    'a name with an underscore or a final dot | 400 InvalidRequest | 200',
    'an endpoint that ends with a slash | 400 BadRequest | 400 InvalidBucketName',
  ],
};
