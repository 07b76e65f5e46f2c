// Declares the inputs and outputs. Fields have AWS's names, and a zero value means "absent".

package predastore

import (
	"io"
	"time"

	"github.com/nats-io/nats.go"
)

// PutObjectInput is the input of PutObject.
type PutObjectInput struct {
	Bucket, Key string
	Body        io.Reader `json:"-"`
	// ContentLength is optional. If it is positive, a body of another length stores nothing.
	ContentLength int64 `json:"-"`
	// IdempotencyKey makes the write run at most once in an hour, and lets the client retry it.
	IdempotencyKey string `json:"-"`

	ContentType, CacheControl, ContentDisposition, ContentEncoding string            `json:",omitempty"`
	ACL, Tagging, ServerSideEncryption, SSEKMSKeyId                string            `json:",omitempty"`
	IfMatch, IfNoneMatch                                           string            `json:",omitempty"`
	Metadata                                                       map[string]string `json:",omitempty"`
	// SkipMD5 saves CPU on the node. The ETag is then made of the CRC64NVME and the length.
	SkipMD5 bool `json:",omitempty"`
}

// PutObjectOutput is the result of PutObject.
type PutObjectOutput struct {
	ETag, VersionId string
	// Header has the headers of the reply, such as X-Spx-Degraded-Write.
	Header nats.Header `json:"-"`
}

// GetObjectInput is the input of GetObject.
type GetObjectInput struct {
	Bucket, Key string
	// Range has the form of the HTTP header, such as "bytes=0-4095".
	Range                           string `json:",omitempty"`
	VersionId, IfMatch, IfNoneMatch string `json:",omitempty"`
}

// GetObjectOutput is the result of GetObject. ContentLength is the length of the Body.
type GetObjectOutput struct {
	HeadObjectOutput
	Body io.ReadCloser
}

// HeadObjectInput is the input of HeadObject.
type HeadObjectInput = GetObjectInput

// HeadObjectOutput describes an object. The ETag includes its quotes.
type HeadObjectOutput struct {
	ContentLength                                                  int64
	ETag, VersionId, ContentRange                                  string
	LastModified                                                   time.Time
	ContentType, CacheControl, ContentDisposition, ContentEncoding string
	ServerSideEncryption, SSEKMSKeyId                              string
	Metadata                                                       map[string]string
}

// DeleteObjectInput is the input of DeleteObject.
type DeleteObjectInput struct {
	Bucket, Key        string
	VersionId, IfMatch string `json:",omitempty"`
	IdempotencyKey     string `json:"-"`
}

// DeleteObjectOutput is the result of DeleteObject.
type DeleteObjectOutput struct {
	DeleteMarker bool
	VersionId    string
}

// ListObjectsV2Input is the input of ListObjectsV2, ListPages and List. MaxKeys limits one page.
type ListObjectsV2Input struct {
	Bucket                                           string
	Prefix, Delimiter, StartAfter, ContinuationToken string `json:",omitempty"`
	MaxKeys                                          int    `json:",omitempty"`
}

// ListObjectsV2Output is one page of a listing.
type ListObjectsV2Output struct {
	Contents              []Object
	CommonPrefixes        []struct{ Prefix string }
	IsTruncated           bool
	NextContinuationToken string
	// Position, taken from the first page, lets Watch continue the listing without a gap.
	Position string
}

// Object is an entry of a listing.
type Object struct {
	Key, ETag    string
	Size         int64
	LastModified time.Time
}

// WatchInput is the input of Watch. Since is the Position of a listing or of a Change.
type WatchInput struct {
	Bucket          string
	Prefix, Since   string `json:",omitempty"`
	IncludeVersions bool   `json:",omitempty"`
}

// Change is an entry of the change feed.
type Change struct {
	// Type is "put", "delete" or "progress", and with IncludeVersions also "delete-marker".
	Type string
	// Position resumes a watch after this change.
	Position string
	Object
	VersionId, LatestVersionId string
	IsLatest                   bool
}
