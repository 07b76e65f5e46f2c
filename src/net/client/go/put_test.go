package predastore

import (
	"bytes"
	"crypto/md5"
	"encoding/base64"
	"fmt"
	"io"
	"os"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
)

func seekable(data []byte) io.Reader { return bytes.NewReader(data) }

func checksumOf(algorithm string, data []byte) string {
	digest := newDigest(algorithm)
	digest.Write(data)
	return digestText(digest)
}

func withCustomerKey(input PutObjectInput) PutObjectInput {
	key := bytes.Repeat([]byte{7}, 32)
	input.SSECustomerAlgorithm, input.SSECustomerKeyMD5 = "AES256", checksumOf("md5", key)
	input.SSECustomerKey = base64.StdEncoding.EncodeToString(key)
	return input
}

// readOf returns the request that reads what the input has stored.
func readOf(in PutObjectInput) *GetObjectInput {
	return &GetObjectInput{
		Bucket: in.Bucket, Key: in.Key, ChecksumMode: "ENABLED",
		SSECustomerAlgorithm: in.SSECustomerAlgorithm, SSECustomerKey: in.SSECustomerKey, SSECustomerKeyMD5: in.SSECustomerKeyMD5,
	}
}

func TestFieldsMeanTheSameForEveryBody(t *testing.T) {
	// Customer keys need TLS.
	b, ctx, data := connections["embedded"](t), t.Context(), randomBytes(minPartSize+1)
	locked := b.name + "-locked"
	_, err := b.CreateBucket(ctx, &CreateBucketInput{Bucket: locked, ObjectLockEnabledForBucket: true})
	must(t, err)
	temporary := t.TempDir()
	t.Setenv("TMPDIR", temporary)
	for name, each := range map[string]struct {
		input PutObjectInput
		code  string
	}{
		"properties": {input: PutObjectInput{
			ContentType: "a/b", ContentLanguage: "de", Expires: "0", Tagging: "a=b", StorageClass: "STANDARD_IA",
			WebsiteRedirectLocation: "/x", Metadata: map[string]string{"a": ""}, ContentMD5: checksumOf("md5", data),
		}},
		"lock": {input: PutObjectInput{
			Bucket: locked, ObjectLockMode: "GOVERNANCE", ObjectLockRetainUntilDate: time.Now().Add(time.Hour), ObjectLockLegalHoldStatus: "ON",
		}},
		"kms":           {input: PutObjectInput{ServerSideEncryption: "aws:kms", SSEKMSEncryptionContext: "eyJhIjoiYiJ9", BucketKeyEnabled: Ptr(true)}},
		"customer key":  {input: withCustomerKey(PutObjectInput{})},
		"crc32":         {input: PutObjectInput{ChecksumCRC32: checksumOf("crc32", data)}},
		"sha256":        {input: PutObjectInput{ChecksumSHA256: checksumOf("sha256", data)}},
		"xxhash3":       {input: PutObjectInput{ChecksumAlgorithm: "XXHASH3"}},
		"skip md5":      {input: PutObjectInput{SkipMD5: true}},
		"append":        {input: PutObjectInput{WriteOffsetBytes: Ptr[int64](0)}},
		"bad append":    {PutObjectInput{WriteOffsetBytes: Ptr[int64](1)}, "NoSuchKey"},
		"bad md5":       {PutObjectInput{ContentMD5: checksumOf("md5", nil)}, "BadDigest"},
		"bad crc":       {PutObjectInput{ChecksumCRC64NVME: checksumOf("crc64nvme", nil)}, "BadDigest"},
		"bad sha1":      {PutObjectInput{ChecksumSHA1: checksumOf("sha1", nil)}, "BadDigest"},
		"bad length":    {PutObjectInput{ContentLength: 7}, "IncompleteBody"},
		"bad owner":     {PutObjectInput{ExpectedBucketOwner: "999999999999"}, "AccessDenied"},
		"bad match":     {PutObjectInput{IfMatch: "etag"}, "NoSuchKey"},
		"contradiction": {PutObjectInput{SkipMD5: true, ChecksumAlgorithm: "CRC32"}, "InvalidRequest"},
	} {
		t.Run(name, func(t *testing.T) {
			var outcomes []any
			for i, body := range []io.Reader{seekable(data), unseekable(data)} {
				input := each.input
				input.Key, input.Body = fmt.Sprint(name, i), body
				if input.Bucket == "" {
					input.Bucket = b.name
				}
				output, err := b.PutObject(ctx, &input)
				head, headErr := b.HeadObject(ctx, readOf(input))
				if each.code != "" {
					expectCode(t, err, each.code)
					expectCode(t, headErr, "NoSuchKey")
					continue
				}
				must(t, err)
				must(t, headErr)
				output.Header, output.VersionId, head.VersionId, head.LastModified = nil, "", "", time.Time{}
				// These ETags are no MD5, and depend on the upload.
				if input.SkipMD5 || input.SSECustomerKey != "" || input.ServerSideEncryption != "" {
					output.ETag, head.ETag, head.ContentRange = "", "", ""
				}
				outcomes = append(outcomes, []any{*output, *head})
			}
			if each.code == "" && !reflect.DeepEqual(outcomes[0], outcomes[1]) {
				t.Fatalf("one request: %+v\nin parts: %+v", outcomes[0], outcomes[1])
			}
		})
	}
	_, uploads := b.count()
	files, err := os.ReadDir(temporary)
	must(t, err)
	expectEqual(t, uploads+len(files), 0)
}

func TestAnIdempotencyKeyHoldsForEveryBody(t *testing.T) {
	b, data := sharedBucket(t), randomBytes(minPartSize+1)
	b.enableVersioning()
	for i, first := range []func([]byte) io.Reader{seekable, unseekable} {
		key := fmt.Sprint(b.name, i)
		put := func(body io.Reader, contentType string) (*PutObjectOutput, error) {
			input := &PutObjectInput{Bucket: b.name, Key: key, Body: body, ContentType: contentType, IfNoneMatch: "*", IdempotencyKey: key}
			return b.PutObject(t.Context(), input)
		}
		// A failed attempt does not use the key up.
		_, err := put(io.MultiReader(unseekable(data), failingReader{}), "")
		expectCode(t, err, "ReadError")
		stored, err := put(first(data), "")
		must(t, err)
		for _, kind := range []func([]byte) io.Reader{seekable, unseekable} {
			repeated, err := put(kind(data), "")
			must(t, err)
			expectEqual(t, repeated.VersionId+repeated.ETag, stored.VersionId+stored.ETag)
			_, err = put(kind(make([]byte, len(data))), "")
			expectCode(t, err, "IdempotentParameterMismatch")
			_, err = put(kind(data), "a/b")
			expectCode(t, err, "IdempotentParameterMismatch")
		}
	}
	expectEqual(t, fmt.Sprint(b.count()), "2 0")
}

type failingReader struct{}

func (failingReader) Read([]byte) (int, error) { return 0, io.ErrClosedPipe }

func TestAFalseConditionEndsAStreamAfterOnePart(t *testing.T) {
	b := sharedBucket(t)
	b.put("k", nil)
	for _, input := range []PutObjectInput{{IfNoneMatch: "*"}, {IfMatch: "other"}} {
		input.Bucket, input.Key, input.Body = b.name, "k", io.MultiReader(unseekable(make([]byte, minPartSize)), failingReader{})
		_, err := b.PutObject(t.Context(), &input)
		expectCode(t, err, "PreconditionFailed")
	}
	expectEqual(t, fmt.Sprint(b.count()), "1 0")
}

// putInParts makes a multipart upload with the typed methods.
func (b bucket) putInParts(key, algorithm string, parts ...[]byte) {
	b.t.Helper()
	ctx := b.t.Context()
	started, err := b.CreateMultipartUpload(ctx, &CreateMultipartUploadInput{Bucket: b.name, Key: key, ChecksumAlgorithm: algorithm})
	must(b.t, err)
	listed := new(CompletedMultipartUpload)
	for i, data := range parts {
		part, err := b.UploadPart(ctx, &UploadPartInput{
			Bucket: b.name, Key: key, UploadId: started.UploadId, PartNumber: i + 1, Body: unseekable(data), ChecksumAlgorithm: algorithm,
		})
		must(b.t, err)
		expectEqual(b.t, part.ETag, fmt.Sprintf(`"%x"`, md5.Sum(data)))
		completed := CompletedPart{PartNumber: i + 1, ETag: part.ETag}
		if field := "Checksum" + algorithm; algorithm != "" {
			reflect.ValueOf(&completed).Elem().FieldByName(field).Set(reflect.ValueOf(*part).FieldByName(field))
		}
		listed.Parts = append(listed.Parts, completed)
	}
	_, err = b.CompleteMultipartUpload(ctx, &CompleteMultipartUploadInput{Bucket: b.name, Key: key, UploadId: started.UploadId, MultipartUpload: listed})
	must(b.t, err)
}

// standIn returns a client with parts of 1,000 bytes, whose requests succeed unless answer changes the reply.
func standIn(t *testing.T, answer func(request, reply *nats.Msg)) *Client {
	conn := dial(t, variable(t, "SHARED_NATS_URL"))
	client := clientOn(t, conn, Options{})
	client.subjects, client.options.PartSize = "stand-in.", 1000
	_, err := conn.Subscribe("stand-in.*", func(request *nats.Msg) {
		reply := &nats.Msg{Data: []byte(`{"UploadId":"1","ETag":"e"}`)}
		answer(request, reply)
		request.RespondMsg(reply)
	})
	must(t, err)
	return client
}

func TestWarningsOfEveryPartAreReported(t *testing.T) {
	warnings := []nats.Header{{degradedWriteHeader: {"2"}}, {degradedWriteHeader: {"1"}, poolPressureHeader: {"nearfull"}}, nil, {overflowHeader: {"fast"}}}
	client := standIn(t, func(request, reply *nats.Msg) {
		if request.Header.Get("S3-Send") != "" {
			reply.Header, warnings = warnings[0], warnings[1:]
		}
	})
	output, err := client.PutObject(t.Context(), &PutObjectInput{Body: unseekable(make([]byte, 2500))})
	must(t, err)
	expectEqual(t, output.Warnings, Warnings{DegradedWrite: 2, PoolPressure: "nearfull"})
	expectEqual(t, output.Header.Get(poolPressureHeader), "nearfull")
	output, err = client.PutObject(t.Context(), &PutObjectInput{Body: strings.NewReader("small")})
	must(t, err)
	expectEqual(t, output.Warnings, Warnings{Overflow: "fast"})
}

func TestACompletionOmitsWhatAnEarlierReleaseRefuses(t *testing.T) {
	var keys []string
	client := standIn(t, func(request, reply *nats.Msg) {
		if bytes.Contains(request.Data, []byte("MpuObjectSize")) {
			keys = append(keys, request.Header.Get("Spinifex-Idempotency-Key"))
		}
		if bytes.Contains(request.Data, []byte("PutObjectSHA256")) || bytes.Contains(request.Data, []byte("FullObjectMD5")) {
			reply.Header, reply.Data = nats.Header{"Nats-Service-Error-Code": {"400"}}, []byte(`{"Code":"ValidationError"}`)
		}
	})
	_, err := client.PutObject(t.Context(), &PutObjectInput{Body: unseekable(make([]byte, 2500)), IdempotencyKey: "once"})
	must(t, err)
	expectEqual(t, fmt.Sprint(keys), "[once once once]")
}

func TestAStreamNeedsOnlyThePermissionOfOnePutObject(t *testing.T) {
	b, data := sharedBucket(t), randomBytes(minPartSize+1)
	policy := `{"Statement":[{"Effect":"Allow","Principal":"*","Action":"s3:PutObject","Resource":"arn:aws:s3:::` + b.name + `/open"}]}`
	_, err := b.DeletePublicAccessBlock(t.Context(), &DeletePublicAccessBlockInput{Bucket: b.name})
	must(t, err)
	_, err = b.PutBucketPolicy(t.Context(), &PutBucketPolicyInput{Bucket: b.name, Policy: policy})
	must(t, err)
	anonymous := clientOn(t, b.inbox.conn, Options{PartSize: minPartSize})
	_, err = anonymous.PutObject(t.Context(), &PutObjectInput{Bucket: b.name, Key: "open", Body: unseekable(data)})
	must(t, err)
	b.expectBody(b.open("open", ""), data)
	_, err = anonymous.PutObject(t.Context(), &PutObjectInput{Bucket: b.name, Key: "closed", Body: unseekable(data)})
	expectCode(t, err, "AccessDenied")
}
