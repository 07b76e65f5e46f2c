// Uploads an object from any reader.
//
// Invariants:
//  1. An object is stored only if its reader ended with io.EOF or reached the end that Seek found.
//  2. At most one part is buffered, and a multipart upload that fails is aborted.

package predastore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"
)

const (
	maxParts     = 10_000
	abortTimeout = 15 * time.Second
)

// PutObject stores an object. A Body that can seek is streamed in one request. Any other is
// buffered, and becomes a multipart upload if it fills Options.PartSize. If ctx ends while a Read of
// such a Body blocks, PutObject returns without waiting for it.
func (c *Client) PutObject(ctx context.Context, input *PutObjectInput) (*PutObjectOutput, error) {
	body, err := measure(input.Body)
	if err != nil {
		return nil, err
	}
	// Small bodies are read to their end, because files such as those in /proc misreport their size.
	if body.length <= maxInlineBytes {
		expected := max(body.length, input.ContentLength, 511)
		parts := partReader{reader: input.Body, size: max(c.options.PartSize, expected/maxParts+1)}
		parts.buffer = make([]byte, 0, min(expected+1, parts.size))
		if err := parts.fill(ctx); err != nil {
			return nil, err
		}
		if !parts.hasEnded {
			return c.putParts(ctx, input, &parts)
		}
		body = source{data: parts.buffer, length: int64(len(parts.buffer))}
	}
	if err := checkLength(input, body.length); err != nil {
		return nil, err
	}
	parameters := withChecksum{PutObjectInput: *input}
	parameters.Body, parameters.ContentLength, parameters.ChecksumAlgorithm = nil, 0, "CRC32C"
	body.algorithm = "crc32c"
	if input.SkipMD5 {
		parameters.ChecksumAlgorithm, body.algorithm = "CRC64NVME", "crc64nvme"
	}
	return c.commit(ctx, request{operation: "PutObject", input: parameters, body: &body, idempotencyKey: input.IdempotencyKey})
}

type withChecksum struct {
	PutObjectInput
	ChecksumType string `json:",omitempty"`
}

func (c *Client) commit(ctx context.Context, req request) (*PutObjectOutput, error) {
	output := new(PutObjectOutput)
	header, err := c.run(ctx, req, output)
	if err != nil {
		return nil, err
	}
	output.setHeader(header)
	return output, nil
}

// measure returns the rest of a reader as a source, which is empty if the reader cannot seek.
func measure(reader io.Reader) (source, *Error) {
	seeker, ok := reader.(io.ReadSeeker)
	if !ok {
		return source{}, nil
	}
	start, err := seeker.Seek(0, io.SeekCurrent)
	if err != nil {
		return source{}, nil // a pipe
	}
	end, err := seeker.Seek(0, io.SeekEnd)
	if err != nil {
		return source{}, nil // a file without a known end
	}
	body := source{reader: seeker, start: start, length: end - start}
	_, failure := body.open()
	return body, failure
}

func checkLength(input *PutObjectInput, length int64) *Error {
	if input.ContentLength <= 0 || input.ContentLength == length {
		return nil
	}
	return local("IncompleteBody", fmt.Sprintf("ContentLength is %d, but the body has %d bytes", input.ContentLength, length), nil)
}

// partReader reads a body in parts of one size, into a buffer that grows to that size.
type partReader struct {
	reader   io.Reader
	size     int64
	buffer   []byte
	hasEnded bool
}

// fill reads the next part. After an error the partReader must not be used.
func (p *partReader) fill(ctx context.Context) *Error {
	p.buffer, p.hasEnded = p.buffer[:0], p.reader == nil
	done := make(chan error, 1)
	go func() { done <- p.read(ctx) }()
	select {
	case err := <-done:
		if ctx.Err() == nil && err != nil {
			return readError(err)
		}
	case <-ctx.Done():
	}
	if ctx.Err() != nil {
		return canceled(ctx)
	}
	return nil
}

// read does not use io.ReadFull, whose io.ErrUnexpectedEOF is also the error of a truncated source.
func (p *partReader) read(ctx context.Context) error {
	for !p.hasEnded && int64(len(p.buffer)) < p.size && ctx.Err() == nil {
		if len(p.buffer) == cap(p.buffer) {
			p.buffer = append(make([]byte, 0, min(8*int64(cap(p.buffer)), p.size)), p.buffer...)
		}
		n, err := p.reader.Read(p.buffer[len(p.buffer):cap(p.buffer)])
		p.buffer = p.buffer[:len(p.buffer)+n]
		if p.hasEnded = err == io.EOF; err != nil && !p.hasEnded {
			return err
		}
	}
	return nil
}

type upload struct{ Bucket, Key, UploadId string }

type uploadedPart struct {
	PartNumber           int
	ETag, ChecksumCRC32C string
}

type completion struct {
	upload
	MultipartUpload              struct{ Parts []uploadedPart }
	ChecksumType, ChecksumCRC32C string
	MpuObjectSize                int64
	IfMatch, IfNoneMatch         string `json:",omitempty"`
}

// putParts makes a multipart upload of a body whose first part has been read.
func (c *Client) putParts(ctx context.Context, input *PutObjectInput, parts *partReader) (*PutObjectOutput, error) {
	creation := withChecksum{PutObjectInput: *input, ChecksumType: "FULL_OBJECT"}
	creation.Body, creation.ContentLength, creation.IdempotencyKey, creation.ChecksumAlgorithm = nil, 0, "", "CRC32C"
	creation.IfMatch, creation.IfNoneMatch, creation.SkipMD5 = "", "", false
	if ctx.Err() != nil {
		return nil, canceled(ctx)
	}
	// The request outlives ctx, because only its reply tells which upload to abort.
	detached, cancel := context.WithTimeout(context.WithoutCancel(ctx), abortTimeout)
	defer cancel()
	started, err := call[upload](detached, c, request{operation: "CreateMultipartUpload", input: creation, idempotencyKey: c.newIdempotencyKey()})
	if err != nil {
		return nil, err
	}
	output, err := c.completeParts(ctx, input, parts, *started)
	if err == nil {
		return output, nil
	}
	detached, cancel = context.WithTimeout(context.WithoutCancel(ctx), abortTimeout)
	defer cancel()
	_, abortErr := c.run(detached, request{operation: "AbortMultipartUpload", input: started, repeatable: true}, nil)
	var failure *Error
	if abortErr != nil && !errors.Is(abortErr, &Error{Code: "NoSuchUpload"}) && errors.As(err, &failure) {
		failure.Message += fmt.Sprintf(" (the multipart upload %s remains: %v)", started.UploadId, abortErr)
	}
	return nil, err
}

func (c *Client) completeParts(ctx context.Context, input *PutObjectInput, parts *partReader, started upload) (*PutObjectOutput, error) {
	whole := completion{upload: started, ChecksumType: "FULL_OBJECT", IfMatch: input.IfMatch, IfNoneMatch: input.IfNoneMatch}
	digest := newDigest("crc32c")
	for number := 1; len(parts.buffer) > 0; number++ {
		if number > maxParts {
			return nil, local("EntityTooLarge", "the body exceeds 10,000 parts: set ContentLength or a larger PartSize", nil)
		}
		parameters := struct {
			upload
			PartNumber        int
			ChecksumAlgorithm string
		}{started, number, "CRC32C"}
		body := &source{data: parts.buffer, length: int64(len(parts.buffer)), algorithm: "crc32c"}
		part, err := call[uploadedPart](ctx, c, request{operation: "UploadPart", input: parameters, body: body, repeatable: true})
		if err != nil {
			return nil, err
		}
		part.PartNumber = number
		whole.MultipartUpload.Parts = append(whole.MultipartUpload.Parts, *part)
		whole.MpuObjectSize += body.length
		digest.Write(parts.buffer)
		if parts.hasEnded {
			break
		}
		if err := parts.fill(ctx); err != nil {
			return nil, err
		}
	}
	if err := checkLength(input, whole.MpuObjectSize); err != nil {
		return nil, err
	}
	whole.ChecksumCRC32C = digestText(digest)
	key := cmp.Or(input.IdempotencyKey, c.newIdempotencyKey())
	return c.commit(ctx, request{operation: "CompleteMultipartUpload", input: whole, idempotencyKey: key})
}
