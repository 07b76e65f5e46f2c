// Downloads an object, and resumes after its stream fails.
//
// Invariants:
//  1. Bytes of two versions are never joined: the remainder is requested with the first ETag.
//  2. A whole object is verified before its last bytes are delivered. An error that came with them
//     would be dropped by io.ReadFull.

package predastore

import (
	"context"
	"crypto/md5"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"hash"
	"hash/crc32"
	"hash/crc64"
	"io"
	"strings"
	"sync"
)

// GetObject returns an object or a range of it. The caller must close the Body, which can be read
// until ctx ends. Up to 512 KiB arrive with the reply, in one round trip.
func (c *Client) GetObject(ctx context.Context, input *GetObjectInput) (*GetObjectOutput, error) {
	ctx, cancel := context.WithCancel(ctx)
	d := &download{client: c, ctx: ctx, cancel: cancel, input: *input, retry: c.newRetry()}
	result, err := d.fetch(d.input)
	if err != nil {
		cancel()
		return nil, err
	}
	d.retry = c.newRetry()
	d.etag, d.version, d.remaining = result.ETag, result.VersionId, result.ContentLength
	if input.Range == "" || result.ContentRange == "" {
		d.digest, d.expected = result.expectation()
	} else if _, err := fmt.Sscanf(result.ContentRange, "bytes %d-", &d.offset); err != nil {
		cancel()
		return nil, local("SerializationError", "the ContentRange cannot be read", err)
	}
	return &GetObjectOutput{HeadObjectOutput: result.HeadObjectOutput, Body: d}, nil
}

type getResult struct {
	HeadObjectOutput
}

// expectation returns a digest and the value that it must reach, or nil if the reply has none.
func (r *getResult) expectation() (hash.Hash, string) {
	switch isFull := r.ChecksumType == "FULL_OBJECT"; {
	case isFull && r.ChecksumCRC32C != "":
		return newDigest("crc32c"), r.ChecksumCRC32C
	case isFull && r.ChecksumCRC32 != "":
		return crc32.NewIEEE(), r.ChecksumCRC32
	case isFull && r.ChecksumCRC64NVME != "":
		return newDigest("crc64nvme"), r.ChecksumCRC64NVME
	}
	// The ETag is not an MD5 after a multipart upload, under a KMS key, or if it ends in the length.
	etag := strings.Trim(r.ETag, `"`)
	sum, err := hex.DecodeString(etag)
	if err != nil || len(sum) != md5.Size || r.SSEKMSKeyId != "" {
		return nil, ""
	}
	if strings.HasSuffix(etag, fmt.Sprintf("%016x", r.ContentLength)) {
		return newDigest("crc64nvme"), base64.StdEncoding.EncodeToString(sum[:crc64.Size])
	}
	digest := md5.New()
	if _, err := digest.Write(nil); err != nil {
		return nil, "" // GODEBUG=fips140=only forbids MD5
	}
	return digest, base64.StdEncoding.EncodeToString(sum)
}

var nvmeTable = sync.OnceValue(func() *crc64.Table { return crc64.MakeTable(0x9a6c9329ac4bc9b5) })

func newDigest(algorithm string) hash.Hash {
	if algorithm == "crc64nvme" {
		return crc64.New(nvmeTable())
	}
	return crc32.New(crc32.MakeTable(crc32.Castagnoli))
}

// download is the Body of a GetObjectOutput. Close may be called during a Read.
type download struct {
	client *Client
	ctx    context.Context
	cancel context.CancelFunc
	input  GetObjectInput
	retry  retry

	etag, version     string
	offset, remaining int64 // of the bytes that have not yet become the piece
	digest            hash.Hash
	expected          string

	// The current reply has either an inline body or a stream.
	inline []byte
	stream *receiver

	piece []byte
	err   *Error
}

func (d *download) fetch(input GetObjectInput) (*getResult, *Error) {
	for {
		result, err := d.fetchOnce(input)
		if err == nil {
			return result, nil
		}
		if err = d.retry.wait(d.ctx, err); err != nil {
			err.OutcomeUnknown = false
			return nil, err
		}
	}
}

func (d *download) fetchOnce(input GetObjectInput) (*getResult, *Error) {
	if input.Range == "" {
		input.ChecksumMode = "ENABLED"
	}
	req := request{operation: "GetObject", input: &input}
	if err := req.prepare(); err != nil {
		return nil, err
	}
	exchange := d.client.beginAttempt()
	d.inline, d.stream = nil, nil
	defer func() {
		if d.stream == nil {
			exchange.close()
		}
	}()
	reply, err := d.client.send(d.ctx, exchange, req)
	if err != nil {
		return nil, err
	}
	var offer bodyOffer
	if err := decode([]byte(reply.Header.Get("S3-Body")), &offer); err != nil {
		return nil, err
	}
	document := reply.Data
	if offer.Kind == "inline" {
		document, d.inline, offer.Length = []byte(reply.Header.Get("S3-Result")), reply.Data, int64(len(reply.Data))
	}
	result := new(getResult)
	if err := decode(document, result); err != nil {
		return nil, err
	}
	if offer.Length != result.ContentLength {
		return nil, interrupted("the body does not have the length of the result")
	}
	if offer.Kind == "inline" {
		return result, nil
	}
	stream, err := startReceiver(exchange, offer)
	if err != nil {
		return nil, err
	}
	d.stream = stream
	context.AfterFunc(d.ctx, stream.abort)
	return result, nil
}

func (d *download) Read(p []byte) (int, error) {
	for len(d.piece) == 0 {
		if d.err != nil {
			return 0, d.err
		}
		if d.remaining == 0 {
			return 0, io.EOF
		}
		if d.piece, d.err = d.nextPiece(); d.err != nil {
			d.err.OutcomeUnknown = false
			d.cancel()
		}
	}
	n := copy(p, d.piece)
	d.piece = d.piece[n:]
	return n, nil
}

func (d *download) Close() error {
	d.cancel()
	return nil
}

func (d *download) nextPiece() ([]byte, *Error) {
	piece := d.inline
	if d.stream != nil {
		var err *Error
		if piece, err = d.stream.next(d.ctx); err != nil {
			d.stream.abort()
			return nil, d.resume(err)
		}
	}
	d.retry = d.client.newRetry()
	d.offset += int64(len(piece))
	d.remaining -= int64(len(piece))
	if d.digest != nil {
		d.digest.Write(piece)
		if d.remaining == 0 && digestText(d.digest) != d.expected {
			return nil, local("BadDigest", "the object that arrived does not have the stored checksum", nil)
		}
	}
	return piece, nil
}

// resume requests the remaining bytes. If the object was replaced, it tries the old version.
func (d *download) resume(cause *Error) *Error {
	if err := d.retry.wait(d.ctx, cause); err != nil {
		return err
	}
	rest := GetObjectInput{Bucket: d.input.Bucket, Key: d.input.Key, VersionId: d.input.VersionId, IfMatch: d.etag}
	rest.Range = fmt.Sprintf("bytes=%d-%d", d.offset, d.offset+d.remaining-1)
	result, err := d.fetch(rest)
	if isReplaced(err) && rest.VersionId != d.version {
		rest.VersionId = d.version
		result, err = d.fetch(rest)
	}
	if isReplaced(err) || err == nil && result.ContentLength != d.remaining {
		return local("PreconditionFailed", "the download was interrupted, and the object has been replaced or deleted", nil)
	}
	return err
}

func isReplaced(err *Error) bool {
	return err != nil && (err.StatusCode == 404 || err.StatusCode == 412)
}
