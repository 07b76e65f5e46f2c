// Uploads an object or a part from any reader.
//
// Invariant: a field of the input means the same for every kind of body.

package predastore

import (
	"context"
	"errors"
	"strings"
)

// PutObject stores an object. A Body that can seek, or is smaller than Options.PartSize, is sent in one
// request. Any other becomes a multipart upload, or is first copied to a temporary file if the input
// or the caller's permissions rule parts out. If ctx ends while a Read of such a Body blocks, PutObject
// returns without waiting for it.
func (c *Client) PutObject(ctx context.Context, input *PutObjectInput) (*PutObjectOutput, error) {
	parameters := valueOf(input)
	body, parts, err := c.readBody(ctx, parameters.Body, parameters.ContentLength)
	if err != nil {
		return nil, err
	}
	parameters.Body, parameters.ContentLength, parameters.ChecksumAlgorithm = nil, 0, checksumAlgorithmOf(&parameters)
	req := request{operation: "PutObject", input: &parameters, body: &body, isAppend: parameters.WriteOffsetBytes != nil}
	if parts != nil {
		if err := req.prepare(); err != nil {
			return nil, err
		}
		if fitsParts(&parameters, req.document) {
			output, err := c.putParts(ctx, &parameters, req.document, parts)
			// A caller may be allowed one PutObject but no parts: an anonymous one, one without kms:Decrypt, or
			// one whose policy demands a condition. That shows while the first part is still in memory.
			if !errors.Is(err, ErrAccessDenied) || parts.total > int64(len(parts.buffer)) {
				return output, err
			}
		}
		var release func()
		if body, release, err = parts.spool(ctx); err != nil {
			return nil, err
		}
		defer release()
	}
	body.algorithm = claimedAlgorithm(parameters.ChecksumAlgorithm)
	return call[PutObjectOutput](ctx, c, req)
}

// UploadPart stores one part of a multipart upload. A Body that cannot seek and fills Options.PartSize
// is first copied to a temporary file.
func (c *Client) UploadPart(ctx context.Context, input *UploadPartInput) (*UploadPartOutput, error) {
	parameters := valueOf(input)
	body, parts, err := c.readBody(ctx, parameters.Body, parameters.ContentLength)
	if err != nil {
		return nil, err
	}
	if parts != nil {
		var release func()
		if body, release, err = parts.spool(ctx); err != nil {
			return nil, err
		}
		defer release()
	}
	parameters.Body, parameters.ContentLength, body.algorithm = nil, 0, claimedAlgorithm(parameters.ChecksumAlgorithm)
	return call[UploadPartOutput](ctx, c, request{operation: "UploadPart", input: &parameters, body: &body})
}

// checksumAlgorithmOf returns the checksum that the object is stored with.
func checksumAlgorithmOf(input *PutObjectInput) string {
	if input.ChecksumAlgorithm != "" {
		return input.ChecksumAlgorithm
	}
	if given := claimsOf(input); len(given) > 0 {
		return strings.ToUpper(given[0].Algorithm)
	}
	if input.SkipMD5 {
		return "CRC64NVME"
	}
	return "CRC32C"
}

// claimedAlgorithm returns the checksum that the client computes of the bytes that it sends.
func claimedAlgorithm(stored string) string {
	if algorithm := strings.ToLower(stored); newDigest(algorithm) != nil {
		return algorithm
	}
	return "crc32c"
}
