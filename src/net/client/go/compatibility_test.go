// Uses what release 0.9.0 declared by hand, and its types for objects, exactly. It only has to compile.
// The one difference is that the conditions and version ids of writes and deletions are pointers.

package predastore

import (
	"context"
	"io"
	"iter"
	"time"

	"github.com/nats-io/nats.go"
)

// each accepts only fields of the type T.
func each[T any](...*T) {}

func canBeCompared[T comparable]() {}

var _ interface {
	Call(context.Context, string, any, any) error
	Close()
	DeleteObject(context.Context, *DeleteObjectInput) (*DeleteObjectOutput, error)
	EnsureBucket(context.Context, string) error
	GetObject(context.Context, *GetObjectInput) (*GetObjectOutput, error)
	HeadObject(context.Context, *GetObjectInput) (*HeadObjectOutput, error)
	List(context.Context, *ListObjectsV2Input) iter.Seq2[Object, error]
	ListObjectsV2(context.Context, *ListObjectsV2Input) (*ListObjectsV2Output, error)
	ListPages(context.Context, *ListObjectsV2Input) iter.Seq2[*ListObjectsV2Output, error]
	PutObject(context.Context, *PutObjectInput) (*PutObjectOutput, error)
	UploadPart(context.Context, *UploadPartInput) (*UploadPartOutput, error)
	Watch(context.Context, *WatchInput) iter.Seq2[Change, error]
} = (*Client)(nil)

var (
	_ func(context.Context, *nats.Conn, Options) (*Client, error)     = New
	_ func(context.Context, Config, ...nats.Option) (*Client, error)  = Connect
	_ func() Config                                                   = ConfigFromEnv
	_ string                                                          = ClientInboxPrefix
	_ func() nats.Option                                              = Failover
	_ func(string, string) func(context.Context) (Credentials, error) = StaticCredentials
)

var _ func(string) *string = Ptr[string]

var _ = []Verification{VerifiedByChecksum, VerifiedByETag, VerifiedByTransfer, NotVerified}

func _(warnings Warnings, put PutObjectOutput, get GetObjectOutput, part UploadPartOutput, object Object) {
	each[int](&warnings.DegradedWrite, &warnings.DegradedRead)
	each[string](&warnings.PoolPressure, &warnings.Overflow)
	each[Warnings](&put.Warnings, &get.Warnings, &part.Warnings)
	each[Verification](&get.Verification)
	each[Algorithms](&object.ChecksumAlgorithm)
	var _ func() []string = object.ChecksumAlgorithm.List
	canBeCompared[Warnings]()
}

func _(in PutObjectInput, out PutObjectOutput) {
	each[string](&in.Bucket, &in.Key, &in.IdempotencyKey, &in.ContentType, &in.CacheControl, &in.ContentDisposition)
	each[string](&in.ContentEncoding, &in.ACL, &in.Tagging, &in.ServerSideEncryption, &in.SSEKMSKeyId)
	each[string](&out.ETag, &out.VersionId)
	each[*string](&in.IfMatch, &in.IfNoneMatch)
	each[io.Reader](&in.Body)
	each[int64](&in.ContentLength)
	each[map[string]string](&in.Metadata)
	each[bool](&in.SkipMD5)
	each[nats.Header](&out.Header)
}

func _(in HeadObjectInput, out GetObjectOutput) {
	each[GetObjectInput](&in)
	each[string](&in.Bucket, &in.Key, &in.Range, &in.VersionId, &in.IfMatch, &in.IfNoneMatch)
	each[HeadObjectOutput](&out.HeadObjectOutput)
	each[string](&out.ETag, &out.VersionId, &out.ContentRange, &out.ContentType, &out.CacheControl)
	each[string](&out.ContentDisposition, &out.ContentEncoding, &out.ServerSideEncryption, &out.SSEKMSKeyId)
	each[int64](&out.ContentLength)
	each[time.Time](&out.LastModified)
	each[map[string]string](&out.Metadata)
	each[io.ReadCloser](&out.Body)
	canBeCompared[GetObjectInput]()
}

func _(in DeleteObjectInput, out DeleteObjectOutput) {
	each[string](&in.Bucket, &in.Key, &in.IdempotencyKey, &out.VersionId)
	each[*string](&in.IfMatch, &in.VersionId)
	each[bool](&out.DeleteMarker)
	canBeCompared[DeleteObjectInput]()
	canBeCompared[DeleteObjectOutput]()
}

func _(in ListObjectsV2Input, out ListObjectsV2Output, object Object) {
	each[string](&in.Bucket, &in.Prefix, &in.Delimiter, &in.StartAfter, &in.ContinuationToken)
	each[string](&out.NextContinuationToken, &out.Position, &object.Key, &object.ETag)
	each[int](&in.MaxKeys)
	each[[]Object](&out.Contents)
	each[[]struct{ Prefix string }](&out.CommonPrefixes)
	each[bool](&out.IsTruncated)
	each[int64](&object.Size)
	each[time.Time](&object.LastModified)
	canBeCompared[ListObjectsV2Input]()
	canBeCompared[Object]()
}

func _(in WatchInput, change Change) {
	each[string](&in.Bucket, &in.Prefix, &in.Since, &change.Type, &change.Position, &change.Key)
	each[string](&change.VersionId, &change.LatestVersionId)
	each[bool](&in.IncludeVersions, &change.IsLatest)
	each[Object](&change.Object)
	canBeCompared[WatchInput]()
	canBeCompared[Change]()
}

func _(config Config, key Credentials, failure Error) {
	each[Options](&config.Options)
	each[string](&config.URL, &config.KeyFile, &config.CAFile, &config.InboxPrefix)
	each[string](&config.AccountID, &config.PrincipalARN, &config.Region)
	each[func(context.Context) (Credentials, error)](&config.Credentials)
	each[func(context.Context, nats.Header)](&config.Trace)
	each[int](&config.Attempts, &failure.StatusCode)
	each[int64](&config.PartSize)
	each[bool](&config.IdempotentWrites, &config.SendAddress, &failure.OutcomeUnknown)
	each[string](&key.AccessKeyID, &key.SecretAccessKey, &key.SessionToken)
	each[string](&failure.Code, &failure.Message, &failure.RequestID)
	each[error](&ErrAccessDenied, &ErrNoSuchBucket, &ErrNoSuchKey, &ErrNotModified, &ErrPositionExpired, &ErrPreconditionFailed)
	canBeCompared[Credentials]()
	canBeCompared[Error]()
}
