// Downloads an object, and resumes after its stream fails.
//
// Invariants:
//  1. Bytes of two versions are never joined: the remainder is requested with the first ETag.
//  2. A body is verified before its last bytes are delivered. An error that came with them would be
//     dropped by io.ReadFull.
//  3. Read returns io.EOF only after ContentLength bytes.
//  4. A silent node is left only if another one can send the object. The data of a replaced object is
//     kept only for the stream that was reading it.

package predastore

import (
	"context"
	"crypto/md5"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"hash"
	"hash/crc64"
	"io"
	"slices"
	"strings"
	"sync/atomic"
	"time"
)

// Verification names what a download is compared with. A difference is the error BadDigest.
type Verification string

const (
	// VerifiedByChecksum uses the checksum that the whole object was stored with.
	VerifiedByChecksum Verification = "checksum"
	// VerifiedByETag uses an ETag that is a digest of the whole object.
	VerifiedByETag Verification = "etag"
	// VerifiedByTransfer uses the node's CRC32C of the bytes that it has read and authenticated.
	VerifiedByTransfer Verification = "transfer"
	// NotVerified checks only the length.
	NotVerified Verification = "none"
)

const transferAlgorithm = "crc32c"

// GetObject returns an object or a range of it. The caller must close the Body, which can be read
// until ctx ends. Up to 512 KiB arrive with the reply, in one round trip.
func (c *Client) GetObject(ctx context.Context, input *GetObjectInput) (*GetObjectOutput, error) {
	d := c.newDownload(ctx, valueOf(input))
	isWhole := d.input.Range == "" && d.input.PartNumber == 0
	if isWhole && d.input.ChecksumMode == "" {
		d.input.ChecksumMode = "ENABLED"
	}
	output, err := d.fetch(&d.input)
	if err != nil {
		d.cancel()
		return nil, err
	}
	d.retry = c.newRetry()
	d.etag, d.version, d.remaining = output.ETag, output.VersionId, output.ContentLength
	if isWhole || output.ContentRange == "" {
		d.verification, d.digest, d.expected = expectationOf(&output.HeadObjectOutput)
	} else if _, err := fmt.Sscanf(output.ContentRange, "bytes %d-", &d.offset); err != nil && d.remaining > 0 {
		d.cancel()
		return nil, local("SerializationError", "the ContentRange cannot be read", err)
	}
	if d.digest == nil {
		d.verifyTransfer()
	}
	output.Body, output.Verification = d, d.verification
	return output, nil
}

// verifyTransfer compares the bytes of the first reply with the node's checksum, if the node sends one.
func (d *download) verifyTransfer() {
	if len(d.offer.Claims) > 0 || slices.Contains(d.offer.Announced, transferAlgorithm) {
		d.verification, d.digest, d.verified = VerifiedByTransfer, newDigest(transferAlgorithm), d.offset
	}
}

// expectationOf returns a digest and the value that a whole object must give it, if the reply has one.
func expectationOf(r *HeadObjectOutput) (Verification, hash.Hash, string) {
	for _, stored := range [...]claim{
		{"crc32c", r.ChecksumCRC32C}, {"crc32", r.ChecksumCRC32}, {"crc64nvme", r.ChecksumCRC64NVME},
		{"sha256", r.ChecksumSHA256}, {"sha1", r.ChecksumSHA1}, {"sha512", r.ChecksumSHA512}, {"md5", r.ChecksumMD5},
	} {
		if stored.Digest == "" || r.ChecksumType != "FULL_OBJECT" {
			continue
		}
		if digest := newDigest(stored.Algorithm); digest != nil {
			return VerifiedByChecksum, digest, stored.Digest
		}
	}
	// The ETag is not an MD5 if it counts parts, under a KMS or customer key, or if it ends in the length.
	etag := strings.Trim(r.ETag, `"`)
	sum, err := hex.DecodeString(etag)
	if err != nil || len(sum) != md5.Size || r.SSEKMSKeyId != "" || r.SSECustomerAlgorithm != "" {
		return NotVerified, nil, ""
	}
	if strings.HasSuffix(etag, fmt.Sprintf("%016x", r.ContentLength)) {
		return VerifiedByETag, newDigest("crc64nvme"), base64.StdEncoding.EncodeToString(sum[:crc64.Size])
	}
	if digest := newDigest("md5"); digest != nil {
		return VerifiedByETag, digest, base64.StdEncoding.EncodeToString(sum)
	}
	return NotVerified, nil, ""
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

	verification Verification
	digest       hash.Hash
	expected     string
	verified     int64 // the offset at which the digest of a transfer begins

	// The current reply has either an inline body or a stream.
	offer  bodyOffer
	inline []byte
	stream *receiver

	piece    []byte
	err      *Error
	isClosed atomic.Bool
}

func (c *Client) newDownload(ctx context.Context, input GetObjectInput) *download {
	ctx, cancel := context.WithCancel(ctx)
	return &download{client: c, ctx: ctx, cancel: cancel, input: input, retry: c.newRetry(), verification: NotVerified}
}

func (d *download) fetch(input *GetObjectInput) (*GetObjectOutput, *Error) {
	req := request{operation: "GetObject", input: input}
	if err := req.prepare(); err != nil {
		return nil, err
	}
	for {
		output, err := d.fetchOnce(req)
		if err == nil {
			return output, nil
		}
		if err = d.retry.wait(d.ctx, err); err != nil {
			err.OutcomeUnknown = false
			return nil, err
		}
	}
}

func (d *download) fetchOnce(req request) (*GetObjectOutput, *Error) {
	exchange := d.client.beginAttempt()
	d.offer, d.inline, d.stream = bodyOffer{}, nil, nil
	defer func() {
		if d.stream == nil {
			exchange.close()
		}
	}()
	reply, err := d.client.send(d.ctx, exchange, req)
	if err != nil {
		return nil, err
	}
	offer := &d.offer
	if err := decode([]byte(reply.Header.Get("S3-Body")), offer); err != nil {
		return nil, err
	}
	document := reply.Data
	if offer.Kind == "inline" {
		document, d.inline, offer.Length = []byte(reply.Header.Get("S3-Result")), reply.Data, int64(len(reply.Data))
	}
	output := new(GetObjectOutput)
	if err := decode(document, &output.HeadObjectOutput); err != nil {
		return nil, err
	}
	if offer.Length != output.ContentLength {
		return nil, interrupted("the body does not have the length of the result")
	}
	output.setHeader(reply.Header)
	if offer.Kind == "inline" {
		return output, nil
	}
	stream, err := startReceiver(exchange, *offer)
	if err != nil {
		return nil, err
	}
	d.stream, stream.canResume = stream, d.canResume
	context.AfterFunc(d.ctx, stream.close)
	return output, nil
}

func (d *download) Read(p []byte) (int, error) {
	if d.isClosed.Load() {
		return 0, local("RequestCanceled", "the body is closed", context.Canceled)
	}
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
	d.isClosed.Store(true)
	d.cancel()
	return nil
}

func (d *download) nextPiece() ([]byte, *Error) {
	piece := d.inline
	if d.stream != nil {
		var err *Error
		if piece, err = d.stream.next(d.ctx); err != nil {
			d.stream.close()
			return nil, d.resume(err)
		}
	}
	d.retry = d.client.newRetry()
	d.offset += int64(len(piece))
	d.remaining -= int64(len(piece))
	if d.digest == nil {
		return piece, nil
	}
	if d.digest.Write(piece); d.remaining == 0 {
		if err := d.verify(); err != nil {
			return nil, err
		}
	}
	return piece, nil
}

// verify compares the digest at the end of the body.
func (d *download) verify() *Error {
	if d.verification != VerifiedByTransfer {
		return d.compare(d.expected)
	}
	claims := d.offer.Claims
	if d.stream != nil {
		claims = d.stream.claims
	}
	for _, each := range claims {
		if each.Algorithm == transferAlgorithm {
			return d.compare(each.Digest)
		}
	}
	if slices.Contains(d.offer.Announced, transferAlgorithm) {
		return local("BadDigest", "the checksum that the node has announced did not arrive", nil)
	}
	return d.readAgain() // the download has resumed at a node of an earlier release
}

func (d *download) compare(expected string) *Error {
	if digestText(d.digest) != expected {
		return local("BadDigest", "the bytes that arrived do not have the checksum of the stored ones", nil)
	}
	return nil
}

// readAgain verifies the bytes of a transfer that has ended without a checksum, by reading them a second time.
func (d *download) readAgain() *Error {
	if d.verified == d.offset {
		return nil
	}
	second, digest := d.another(d.verified, d.offset-d.verified), newDigest(transferAlgorithm)
	defer second.cancel()
	err := second.fetchRest()
	for err == nil && second.remaining > 0 {
		var piece []byte
		piece, err = second.nextPiece()
		digest.Write(piece)
	}
	if err == nil {
		err = d.compare(digestText(digest))
	}
	d.digest.Reset()
	d.verified = d.offset
	return err
}

// another prepares a second download of the same version.
func (d *download) another(offset, length int64) *download {
	second := d.client.newDownload(d.ctx, d.input)
	second.etag, second.version, second.offset, second.remaining = d.etag, d.version, offset, length
	return second
}

func (d *download) canResume() bool {
	trial := d.another(0, 1)
	defer trial.cancel()
	return trial.fetchRest() == nil
}

func (d *download) resume(cause *Error) *Error {
	err := d.retry.wait(d.ctx, cause)
	if err == nil && d.verification == VerifiedByTransfer {
		err = d.readAgain()
	}
	if err != nil {
		return err
	}
	return d.fetchRest()
}

// fetchRest requests the remaining bytes. If the object was replaced, it tries the old version.
func (d *download) fetchRest() *Error {
	rest := d.input
	rest.Range, rest.PartNumber, rest.ChecksumMode = fmt.Sprintf("bytes=%d-%d", d.offset, d.offset+d.remaining-1), 0, ""
	rest.IfMatch, rest.IfNoneMatch, rest.IfModifiedSince, rest.IfUnmodifiedSince = d.etag, "", time.Time{}, time.Time{}
	output, err := d.fetch(&rest)
	if isReplaced(err) && rest.VersionId != d.version {
		rest.VersionId = d.version
		output, err = d.fetch(&rest)
	}
	if isReplaced(err) || err == nil && output.ContentLength != d.remaining {
		return local("PreconditionFailed", "the rest cannot be read, because the object has been replaced or deleted", nil)
	}
	return err
}

func isReplaced(err *Error) bool {
	return err != nil && (err.StatusCode == 404 || err.StatusCode == 412)
}
