// Lists the S3 error codes that the store returns, with their HTTP status and default message.
//
// Source: https://docs.aws.amazon.com/AmazonS3/latest/API/ErrorResponses.html, plus codes of this store, such
// as `InsufficientStorage`, which Viperblock relies on. A message is never empty, because the AWS CLI crashes
// on an empty <Message>. Only the clients raise `ReadError` and `RequestCanceled`.

export const S3_ERRORS = {
  AccessControlListNotSupported: { status: 400, message: 'The bucket does not allow ACLs.' },
  AccessDenied: { status: 403, message: 'Access Denied.' },
  AccessForbidden: { status: 403, message: 'CORSResponse: This CORS request is not allowed.' },
  AuthorizationHeaderMalformed: { status: 400, message: 'The authorization header is malformed.' },
  AuthorizationQueryParametersError: {
    status: 400,
    message: 'The query parameters of the presigned URL are malformed.',
  },
  BadDigest: {
    status: 400,
    message: 'The Content-MD5 you specified did not match what we received.',
  },
  BadRequest: { status: 400, message: 'Bad Request' },
  BucketAlreadyExists: {
    status: 409,
    message:
      'The requested bucket name is not available. The bucket namespace is shared by all users of the system. Please select a different name and try again.',
  },
  BucketAlreadyOwnedByYou: {
    status: 409,
    message: 'Your previous request to create the named bucket succeeded and you already own it.',
  },
  BucketNotEmpty: { status: 409, message: 'The bucket you tried to delete is not empty.' },
  ConditionalRequestConflict: {
    status: 409,
    message: 'A conflicting operation occurred during the request. Please retry.',
  },
  DeleteConflict: { status: 409, message: 'The entity cannot be deleted while something is attached to it.' },
  EntityAlreadyExists: { status: 409, message: 'An entity with this name already exists.' },
  EncryptionTypeMismatch: {
    status: 400,
    message:
      'The object is encrypted in another way. Append with the encryption parameters that it was written with.',
  },
  EntityTooLarge: { status: 400, message: 'Your proposed upload exceeds the maximum allowed object size.' },
  EntityTooSmall: {
    status: 400,
    message: 'Your proposed upload is smaller than the minimum allowed size',
  },
  ExpiredToken: { status: 400, message: 'The provided token has expired.' },
  ExpiredTokenException: { status: 400, message: 'The web identity token has expired.' },
  ForkIncomplete: { status: 409, message: 'The bucket is a fork that is not complete yet.' },
  IDPCommunicationError: { status: 400, message: 'The identity provider could not be reached.' },
  IDPRejectedClaim: { status: 403, message: 'The identity provider rejected the claim.' },
  IdempotencyParameterMismatch: {
    status: 400,
    message: 'This client token was used before, with other parameters.',
  },
  IdempotentParameterMismatch: {
    status: 400,
    message: 'This idempotency key was used before, with another request.',
  },
  IllegalVersioningConfigurationException: {
    status: 400,
    message: 'The Versioning element must be specified',
  },
  IllegalLocationConstraintException: {
    status: 400,
    message: 'The specified location constraint is not valid for this region.',
  },
  IncompleteBody: {
    status: 400,
    message: 'You did not provide the number of bytes specified by the Content-Length HTTP header',
  },
  InsufficientStorage: { status: 507, message: 'The storage pool has no room for this object.' },
  InternalError: { status: 500, message: 'We encountered an internal error. Please try again.' },
  InvalidAccessKeyId: {
    status: 403,
    message: 'The AWS Access Key Id you provided does not exist in our records.',
  },
  InvalidAction: { status: 400, message: 'The action is not supported.' },
  InvalidArgument: { status: 400, message: 'Invalid Argument' },
  InvalidBucketAclWithObjectOwnership: {
    status: 400,
    message: "Bucket cannot have ACLs set with ObjectOwnership's BucketOwnerEnforced setting",
  },
  InvalidBucketName: { status: 400, message: 'The specified bucket is not valid.' },
  InvalidBucketState: {
    status: 409,
    message: 'The request is not valid for the current state of the bucket.',
  },
  InvalidDigest: { status: 400, message: 'The Content-Md5 you specified is not valid.' },
  InvalidEncryptionAlgorithmError: {
    status: 400,
    message: 'The encryption request that you specified is not valid. The valid value is AES256.',
  },
  InvalidIdentityToken: { status: 400, message: 'The web identity token is not valid.' },
  InvalidInput: { status: 400, message: 'A parameter has an invalid value.' },
  InvalidLocationConstraint: { status: 400, message: 'The specified location-constraint is not valid' },
  InvalidObjectState: {
    status: 403,
    message: "The operation is not valid for the object's storage class",
  },
  InvalidParameterValue: { status: 400, message: 'A parameter has an invalid value.' },
  InvalidPart: {
    status: 400,
    message:
      "One or more of the specified parts could not be found.  The part may not have been uploaded, or the specified entity tag may not match the part's entity tag.",
  },
  InvalidPartNumber: { status: 416, message: 'The requested partnumber is not satisfiable.' },
  InvalidPartOrder: {
    status: 400,
    message: 'The list of parts was not in ascending order. Parts must be ordered by part number.',
  },
  InvalidPolicyDocument: { status: 400, message: 'The policy of the form is not valid.' },
  InvalidRange: { status: 416, message: 'The requested range is not satisfiable' },
  InvalidRedirectLocation: {
    status: 400,
    message: "The website redirect location must have a prefix of 'http://' or 'https://' or '/'.",
  },
  InvalidRequest: { status: 400, message: 'Invalid Request' },
  InvalidStorageClass: { status: 400, message: 'The storage class you specified is not valid.' },
  InvalidTag: { status: 400, message: 'The tag provided was not a valid tag.' },
  InvalidToken: { status: 400, message: 'The provided token is malformed or otherwise invalid.' },
  InvalidTargetBucketForLogging: {
    status: 400,
    message: 'The target bucket for logging does not exist, or is not owned by you.',
  },
  InvalidWriteOffset: { status: 400, message: 'The write offset is not the current size of the object.' },
  InvalidURI: { status: 400, message: "Couldn't parse the specified URI." },
  'KMS.DisabledException': { status: 400, message: 'The KMS key is disabled.' },
  'KMS.KMSInvalidStateException': { status: 400, message: 'The KMS key is pending deletion.' },
  'KMS.NotFoundException': { status: 400, message: 'The KMS key does not exist.' },
  KeyTooLongError: { status: 400, message: 'Your key is too long.' },
  LimitExceeded: { status: 409, message: 'The request would exceed a limit of the user or the account.' },
  MalformedACLError: {
    status: 400,
    message: 'The XML you provided was not well-formed or did not validate against our published schema.',
  },
  MalformedPolicy: { status: 400, message: 'The policy is not in the valid JSON format.' },
  MalformedPolicyDocument: { status: 400, message: 'The policy document is malformed.' },
  MalformedPOSTRequest: {
    status: 400,
    message: 'The body of your POST request is not well-formed multipart/form-data.',
  },
  MalformedTrailerError: {
    status: 400,
    message:
      'The request contained trailing data that was not well-formed or did not conform to our published schema.',
  },
  MalformedXML: {
    status: 400,
    message: 'The XML you provided was not well-formed or did not validate against our published schema.',
  },
  MaxPostPreDataLengthExceededError: {
    status: 400,
    message: 'Your POST request fields preceding the upload file were too large.',
  },
  MaxMessageLengthExceeded: { status: 400, message: 'Your request was too big.' },
  MetadataTooLarge: {
    status: 400,
    message: 'Your metadata headers exceed the maximum allowed metadata size',
  },
  MethodNotAllowed: { status: 405, message: 'The specified method is not allowed against this resource.' },
  MissingAuthenticationToken: { status: 403, message: 'Request is missing Authentication Token' },
  MissingContentLength: { status: 411, message: 'You must provide the Content-Length HTTP header.' },
  MissingRequestBodyError: { status: 400, message: 'Request Body is empty' },
  MissingSecurityHeader: { status: 400, message: 'Your request was missing a required header.' },
  NoSuchBucket: { status: 404, message: 'The specified bucket does not exist.' },
  NoSuchBucketPolicy: { status: 404, message: 'The bucket policy does not exist.' },
  NoSuchCORSConfiguration: { status: 404, message: 'The CORS configuration does not exist' },
  NoSuchConfiguration: { status: 404, message: 'The specified configuration does not exist.' },
  NoSuchDisk: { status: 404, message: 'The node has no such disk.' },
  NoSuchEntity: { status: 404, message: 'The access key does not exist.' },
  NoSuchKey: { status: 404, message: 'The specified key does not exist.' },
  NoSuchLifecycleConfiguration: { status: 404, message: 'The lifecycle configuration does not exist.' },
  NoSuchObjectLockConfiguration: {
    status: 404,
    message: 'The specified object does not have a ObjectLock configuration.',
  },
  NoSuchPublicAccessBlockConfiguration: {
    status: 404,
    message: 'The public access block configuration was not found.',
  },
  NoSuchSnapshot: { status: 404, message: 'The specified snapshot does not exist.' },
  NoSuchSnapshotSchedule: { status: 404, message: 'The specified snapshot schedule does not exist.' },
  NoSuchTagSet: { status: 404, message: 'The TagSet does not exist.' },
  NoSuchUpload: {
    status: 404,
    message:
      'The specified multipart upload does not exist. The upload ID may be invalid, or the upload may have been aborted or completed.',
  },
  NoSuchVersion: { status: 404, message: 'The specified version does not exist.' },
  NoSuchWebsiteConfiguration: {
    status: 404,
    message: 'The specified bucket does not have a website configuration',
  },
  NotImplemented: {
    status: 501,
    message: 'A header you provided implies functionality that is not implemented.',
  },
  /** Not an error to HTTP: 304, no body. */
  NotModified: { status: 304, message: 'The object has not been modified.' },
  ObjectLockConfigurationNotFoundError: {
    status: 404,
    message: 'Object Lock configuration does not exist for this bucket.',
  },
  OperationAborted: {
    status: 409,
    message: 'A conflicting conditional operation is currently in progress against this resource. Try again.',
  },
  OwnershipControlsNotFoundError: { status: 404, message: 'The bucket ownership controls were not found.' },
  PackedPolicyTooLarge: { status: 400, message: 'The session policy and the session tags are too large.' },
  PositionExpired: { status: 410, message: 'The position has expired. List the bucket again.' },
  PreconditionFailed: {
    status: 412,
    message: 'At least one of the pre-conditions you specified did not hold.',
  },
  QuotaExceeded: { status: 403, message: 'The quota of the bucket or of its account is used up.' },
  ReplicationConfigurationNotFoundError: {
    status: 404,
    message: 'The replication configuration was not found.',
  },
  RequestHeaderSectionTooLarge: {
    status: 400,
    message: 'Your request header section exceeds the maximum allowed size.',
  },
  RequestTimeTooSkewed: {
    status: 403,
    message: 'The difference between the request time and the current time is too large.',
  },
  ReadError: { status: 400, message: 'The body of the request could not be read.' },
  RequestCanceled: { status: 400, message: 'The call was cancelled.' },
  RequestTimeout: {
    status: 400,
    message:
      'Your socket connection to the server was not read from or written to within the timeout period.',
  },
  ServerSideEncryptionConfigurationNotFoundError: {
    status: 404,
    message: 'The server side encryption configuration was not found.',
  },
  ServiceUnavailable: { status: 503, message: 'Service is unable to handle the request. Please try again.' },
  SignatureDoesNotMatch: {
    status: 403,
    message:
      'The request signature we calculated does not match the signature you provided. Check your key and signing method.',
  },
  SlowDown: { status: 503, message: 'Please reduce your request rate.' },
  SnapshotAlreadyExists: {
    status: 409,
    message:
      'The account already has a snapshot with this name. Choose another name, or delete that snapshot.',
  },
  SnapshotLocked: { status: 403, message: 'The snapshot is locked.' },
  TooManyParts: { status: 400, message: 'The object has 10,000 parts. Continue in a new object.' },
  TooManySnapshots: { status: 400, message: 'The limit of snapshots is reached. Delete some first.' },
  TooManyBuckets: { status: 400, message: 'You have attempted to create more buckets than are allowed.' },
  UnexpectedContent: { status: 400, message: 'This request does not support content.' },
  UnresolvableGrantByEmailAddress: {
    status: 400,
    message: 'The e-mail address you provided does not match any account on record.',
  },
  UnsupportedSignature: {
    status: 400,
    message: 'The provided request is signed with an unsupported signature version.',
  },
  UnmodifiableEntity: { status: 400, message: 'The access key cannot be changed at run time.' },
  ValidationError: { status: 400, message: 'The request does not match its schema.' },
  WriteCancelled: { status: 409, message: 'The write was cancelled, and has stored nothing.' },
  XAmzContentSHA256Mismatch: {
    status: 400,
    message: "The provided 'x-amz-content-sha256' header does not match what was computed.",
  },
} as const satisfies Record<string, { status: number; message: string }>;

export type S3ErrorCode = keyof typeof S3_ERRORS;

export interface S3ErrorDetail {
  /** Extra elements of the XML error document (`StringToSign`, `ArgumentName`, …). */
  readonly fields?: Readonly<Record<string, string>>;
  /** Extra response headers (`Content-Range`, `Retry-After`, …). */
  readonly headers?: Readonly<Record<string, string>>;
  readonly outcomeUnknown?: boolean;
}

/** An error as an S3 client sees it. */
export class S3Error extends Error {
  override readonly name = 'S3Error';
  readonly code: S3ErrorCode;
  readonly status: number;
  readonly fields: Readonly<Record<string, string>>;
  readonly headers: Readonly<Record<string, string>>;
  /** Set by the client's store: the write that has failed may have taken effect, or still may. */
  readonly outcomeUnknown: boolean;

  constructor(code: S3ErrorCode, message?: string, detail: S3ErrorDetail = {}, cause?: unknown) {
    super(message ?? S3_ERRORS[code].message, cause === undefined ? undefined : { cause });
    this.code = code;
    this.status = S3_ERRORS[code].status;
    this.fields = detail.fields ?? {};
    this.headers = detail.headers ?? {};
    this.outcomeUnknown = detail.outcomeUnknown ?? false;
  }
}

/** Builds the error for an invalid value, with the argument name that S3 uses. */
export function invalidArgument(
  message: string | undefined,
  name?: string,
  value?: string | number,
  cause?: unknown,
): S3Error {
  const fields = {
    ...(name !== undefined && { ArgumentName: name }),
    ...(value !== undefined && { ArgumentValue: String(value) }),
  };
  return new S3Error('InvalidArgument', message, { fields }, cause);
}

export function invalidRequest(message: string): S3Error {
  return new S3Error('InvalidRequest', message);
}

/** AWS's message, followed by what to change. `element` names one that the store does not accept. */
export function malformedXml(remedy: string, element?: string): S3Error {
  const detail = element === undefined ? {} : { fields: { Element: element } };
  return new S3Error('MalformedXML', `${S3_ERRORS.MalformedXML.message} ${remedy}`, detail);
}

export function validationError(message: string): S3Error {
  return new S3Error('ValidationError', message);
}

export function deniedBecause(message: string): S3Error {
  return new S3Error('AccessDenied', message);
}

export function isS3Error(error: unknown): error is S3Error {
  return error instanceof Error && error.name === 'S3Error';
}

export function isS3ErrorCode(code: string): code is S3ErrorCode {
  return Object.hasOwn(S3_ERRORS, code);
}

export function refuseUnsignedHeaders(names: readonly string[]): void {
  if (names.length === 0) return;
  throw new S3Error('AccessDenied', 'There were headers present in the request which were not signed', {
    fields: { HeadersNotSigned: names.join(', ') },
  });
}
