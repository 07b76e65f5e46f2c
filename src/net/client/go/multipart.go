// Stores a body of unknown length as a multipart upload that has the effect of one PutObject.
//
// Invariants:
//  1. Every member of the PutObject reaches a request or is checked here, or else fitsParts refuses it.
//  2. An upload that fails or turns out to be a repetition is aborted.

package predastore

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
)

const (
	maxParts     = 10_000
	abortTimeout = 15 * time.Second
)

// takenAtCompletion are the members of a PutObject that take effect after the last part.
var takenAtCompletion = []string{
	"IfMatch", "IfNoneMatch", "SkipMD5", "ContentMD5", "ChecksumCRC32", "ChecksumCRC32C", "ChecksumCRC64NVME",
}

// fitsParts reports whether a multipart upload can do what the input asks for. The document is its JSON.
func fitsParts(input *PutObjectInput, document []byte) bool {
	var members map[string]json.RawMessage
	if decode(document, &members) != nil {
		return false
	}
	for name := range members {
		_, isOfCreation := reflect.TypeFor[CreateMultipartUploadInput]().FieldByName(name)
		if strings.HasPrefix(name, "Replica") || !isOfCreation && !slices.Contains(takenAtCompletion, name) {
			return false
		}
	}
	// Only a CRC can be of the full object. The node refuses contradictions in one PutObject.
	algorithm := strings.ToLower(input.ChecksumAlgorithm)
	isOther := func(given claim) bool { return given.Algorithm != algorithm }
	return strings.HasPrefix(algorithm, "crc") && newDigest(algorithm) != nil &&
		!slices.ContainsFunc(claimsOf(input), isOther) &&
		(!input.SkipMD5 || algorithm == "crc64nvme") &&
		(input.ContentMD5 == "" || newDigest("md5") != nil)
}

// upload is a multipart upload in progress. Each request has those members of the PutObject that it knows.
type upload struct {
	client     *Client
	input      *PutObjectInput
	document   []byte
	creation   CreateMultipartUploadInput
	part       UploadPartInput
	completion CompleteMultipartUploadInput
	abortion   AbortMultipartUploadInput
	// The digests of the whole body, by algorithm.
	digests  map[string]hash.Hash
	warnings nats.Header
}

// putParts uploads a body whose first part has been read.
func (c *Client) putParts(ctx context.Context, input *PutObjectInput, document []byte, parts *partReader) (*PutObjectOutput, error) {
	u := &upload{client: c, input: input, document: document, warnings: nats.Header{}}
	for _, request := range []any{&u.creation, &u.part, &u.completion, &u.abortion} {
		if err := decode(document, request); err != nil {
			return nil, err
		}
	}
	u.creation.ChecksumType, u.creation.IdempotencyKey = "FULL_OBJECT", c.newIdempotencyKey()
	// These are digests of the whole body.
	u.part.ContentMD5, u.part.ChecksumCRC32, u.part.ChecksumCRC32C, u.part.ChecksumCRC64NVME = "", "", "", ""
	if ctx.Err() != nil {
		return nil, canceled(ctx)
	}
	// The request outlives ctx, because only its reply tells which upload to abort.
	detached, cancel := context.WithTimeout(context.WithoutCancel(ctx), abortTimeout)
	defer cancel()
	started, err := c.CreateMultipartUpload(detached, &u.creation)
	if err != nil {
		return nil, withoutEffect(err)
	}
	u.part.UploadId, u.completion.UploadId, u.abortion.UploadId = started.UploadId, started.UploadId, started.UploadId
	output, err := u.run(ctx, parts)
	if err != nil {
		var failure *Error
		if abortErr := u.abort(ctx); abortErr != nil && errors.As(err, &failure) {
			failure.Message += fmt.Sprintf(" (the multipart upload %s remains: %v)", started.UploadId, abortErr)
		}
		return nil, err
	}
	if output.Header.Get("X-Predastore-Replayed") != "" {
		_ = u.abort(ctx) // the object is stored, and a failure leaves only an unfinished upload
	}
	output.SSECustomerKeyMD5, output.SSEKMSEncryptionContext = started.SSECustomerKeyMD5, started.SSEKMSEncryptionContext
	return output, nil
}

// withoutEffect corrects the error of a request before the completion, which cannot have stored the object.
func withoutEffect(err error) error {
	var failure *Error
	if errors.As(err, &failure) {
		failure.OutcomeUnknown = false
	}
	return err
}

func (u *upload) abort(ctx context.Context) error {
	detached, cancel := context.WithTimeout(context.WithoutCancel(ctx), abortTimeout)
	defer cancel()
	_, err := u.client.run(detached, request{operation: "AbortMultipartUpload", input: &u.abortion, repeatable: true}, nil)
	if errors.Is(err, &Error{Code: "NoSuchUpload"}) {
		return nil
	}
	return err
}

func (u *upload) run(ctx context.Context, parts *partReader) (*PutObjectOutput, error) {
	if err := u.checkConditions(ctx); err != nil {
		return nil, err
	}
	algorithm := strings.ToLower(u.input.ChecksumAlgorithm)
	u.digests = map[string]hash.Hash{algorithm: newDigest(algorithm)}
	if u.input.ContentMD5 != "" {
		u.digests["md5"] = newDigest("md5")
	}
	if u.input.IdempotencyKey != "" {
		u.digests["sha256"] = newDigest("sha256")
	}
	if err := u.sendParts(ctx, parts, algorithm); err != nil {
		return nil, withoutEffect(err)
	}
	if u.input.ContentMD5 != "" && u.input.ContentMD5 != digestText(u.digests["md5"]) {
		return nil, local("BadDigest", "the body does not have the ContentMD5", nil)
	}
	whole := &u.completion
	checksums := map[string]*string{"crc32": &whole.ChecksumCRC32, "crc32c": &whole.ChecksumCRC32C, "crc64nvme": &whole.ChecksumCRC64NVME}
	if checksum := checksums[algorithm]; *checksum == "" {
		*checksum = digestText(u.digests[algorithm])
	}
	whole.ChecksumType, whole.MpuObjectSize = "FULL_OBJECT", &parts.total
	whole.FullObjectMD5 = !u.input.SkipMD5 || u.input.ContentMD5 != ""
	return u.complete(ctx)
}

// checkConditions saves sending a body that the completion would refuse. A repetition with an idempotency
// key must get the first reply instead, although the first write has made its condition false.
func (u *upload) checkConditions(ctx context.Context) error {
	var head HeadObjectInput
	if err := decode(u.document, &head); err != nil {
		return err
	}
	if u.input.IdempotencyKey != "" || head.IfNoneMatch != "*" && (head.IfNoneMatch != "" || head.IfMatch == "") {
		return nil
	}
	_, err := u.client.HeadObject(ctx, &head)
	var failure *Error
	if errors.As(err, &failure) && (errors.Is(err, ErrNotModified) || errors.Is(err, ErrPreconditionFailed)) {
		const message = "At least one of the pre-conditions you specified did not hold"
		return &Error{Code: "PreconditionFailed", Message: message, StatusCode: 412, RequestID: failure.RequestID}
	}
	return nil // the completion decides, also for a caller that may not read
}

func (u *upload) sendParts(ctx context.Context, parts *partReader, algorithm string) error {
	listed := new(CompletedMultipartUpload)
	u.completion.MultipartUpload = listed
	for u.part.PartNumber = 1; len(parts.buffer) > 0; u.part.PartNumber++ {
		if u.part.PartNumber > maxParts {
			return local("EntityTooLarge", "the body exceeds 10,000 parts: set ContentLength or a larger PartSize", nil)
		}
		body := &source{data: parts.buffer, length: int64(len(parts.buffer)), algorithm: algorithm}
		part := CompletedPart{PartNumber: u.part.PartNumber}
		header, err := u.client.run(ctx, request{operation: "UploadPart", input: &u.part, body: body, repeatable: true}, &part)
		if err != nil {
			return err
		}
		listed.Parts = append(listed.Parts, part)
		mergeWarnings(u.warnings, header)
		for _, digest := range u.digests {
			digest.Write(parts.buffer)
		}
		if parts.hasEnded {
			break
		}
		if err := parts.fill(ctx); err != nil {
			return err
		}
	}
	return nil
}

// complete gives the caller's idempotency key to the node as that of a PutObject, so that a repetition may
// have any kind of body.
func (u *upload) complete(ctx context.Context) (*PutObjectOutput, error) {
	whole := &u.completion
	if whole.IdempotencyKey = u.input.IdempotencyKey; whole.IdempotencyKey == "" {
		whole.IdempotencyKey = u.client.newIdempotencyKey()
	} else {
		whole.PutObjectParameters, whole.PutObjectSHA256 = string(u.document), digestText(u.digests["sha256"])
	}
	for mayHaveRun := false; ; {
		output, err := call[PutObjectOutput](ctx, u.client, request{operation: "CompleteMultipartUpload", input: whole})
		var failure *Error
		if !errors.As(err, &failure) {
			header := nats.Header{}
			maps.Copy(header, output.Header)
			mergeWarnings(header, u.warnings)
			output.setHeader(header)
			return output, nil
		}
		mayHaveRun = mayHaveRun || failure.OutcomeUnknown
		// Nodes of earlier releases refuse the members that they lack.
		switch isRefused := failure.Code == "ValidationError"; {
		case isRefused && whole.PutObjectParameters != "":
			whole.PutObjectParameters, whole.PutObjectSHA256 = "", ""
		case isRefused && whole.FullObjectMD5:
			whole.FullObjectMD5 = false
		default:
			failure.OutcomeUnknown = mayHaveRun
			return nil, failure
		}
	}
}

// mergeWarnings keeps the largest number of missing shards, and every other warning of a write.
func mergeWarnings(into, from nats.Header) {
	for _, name := range []string{degradedWriteHeader, poolPressureHeader, overflowHeader} {
		if shardsIn(from.Get(name)) > shardsIn(into.Get(name)) {
			into.Set(name, from.Get(name))
		}
	}
}
