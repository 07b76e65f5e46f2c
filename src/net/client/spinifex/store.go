// Package spinifex gives the Go client the methods of Spinifex's object store interface, which
// uses the types of version 1 of AWS's SDK. It is a module of its own, so that the client does not
// depend on that SDK.
package spinifex

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/aws/aws-sdk-go/aws"
	"github.com/aws/aws-sdk-go/aws/awserr"
	"github.com/aws/aws-sdk-go/aws/request"
	"github.com/aws/aws-sdk-go/service/s3"

	predastore "predastore.example/predastore/src/net/client/go"
)

// Store sends the SDK's requests over NATS. It refuses an input with a field that it cannot send.
//
// Apart from those of noSuchKey, its errors are awserr.Errors with S3's code. A failed call also
// wraps the *predastore.Error, which says whether the outcome of a write is unknown.
type Store struct {
	client    *predastore.Client
	noSuchKey func(key string) error
}

// New returns a store over a client that the caller keeps owning. noSuchKey makes the error for a
// missing object: Spinifex recognizes it by a type of its own, which this module does not import.
func New(client *predastore.Client, noSuchKey func(key string) error) *Store {
	if client == nil || noSuchKey == nil {
		panic("spinifex.New needs a client and a function that makes the error for a missing object")
	}
	return &Store{client: client, noSuchKey: noSuchKey}
}

// GetObject reads an object. The caller must close the Body, and keep ctx alive until then.
func (s *Store) GetObject(ctx context.Context, input *s3.GetObjectInput) (*s3.GetObjectOutput, error) {
	output, err := call[s3.GetObjectOutput](ctx, s.client.GetObject, input)
	if errors.Is(err, predastore.ErrNoSuchKey) {
		return nil, s.noSuchKey(aws.StringValue(input.Key))
	}
	return output, err
}

// HeadObject describes an object. A missing bucket counts as a missing object, because Spinifex's
// callers were written for HTTP, whose answer to HEAD does not tell the two apart.
func (s *Store) HeadObject(ctx context.Context, input *s3.HeadObjectInput) (*s3.HeadObjectOutput, error) {
	output, err := call[s3.HeadObjectOutput](ctx, s.client.HeadObject, input)
	var failure awserr.RequestFailure
	if errors.As(err, &failure) && failure.StatusCode() == http.StatusNotFound {
		return nil, s.noSuchKey(aws.StringValue(input.Key))
	}
	return output, err
}

// PutObject stores an object.
func (s *Store) PutObject(ctx context.Context, input *s3.PutObjectInput) (*s3.PutObjectOutput, error) {
	return call[s3.PutObjectOutput](ctx, s.client.PutObject, input)
}

// Condition is satisfied by Spinifex's WriteCondition, which this module does not import.
type Condition interface{ ~condition }

type condition = struct {
	IfMatch     string
	IfNoneMatch bool
}

// ConditionalStore adds the method that Spinifex needs for the records of volumes. Spinifex looks
// for it at run time, so it must have Spinifex's own type C as its parameter.
type ConditionalStore[C Condition] struct {
	*Store
	refused error
}

// WithConditions extends a store. refused is the error by which Spinifex recognizes a failed condition.
func WithConditions[C Condition](store *Store, refused error) *ConditionalStore[C] {
	if store == nil || refused == nil {
		panic("spinifex.WithConditions needs a store and the error for a failed condition")
	}
	return &ConditionalStore[C]{Store: store, refused: refused}
}

// PutObjectIf stores an object if its key has the ETag IfMatch or, with IfNoneMatch, does not exist.
// The error for a failed condition and that for a missing object both mean that nothing was written.
func (s *ConditionalStore[C]) PutObjectIf(ctx context.Context, input *s3.PutObjectInput, given C) (*s3.PutObjectOutput, error) {
	wanted := condition(given)
	if wanted.IfNoneMatch == (wanted.IfMatch != "") {
		return nil, awserr.New(request.InvalidParameterErrCode, "Set either IfMatch or IfNoneMatch", nil)
	}
	put := func(ctx context.Context, input *predastore.PutObjectInput) (*predastore.PutObjectOutput, error) {
		if wanted.IfNoneMatch {
			input.IfNoneMatch = predastore.Ptr("*")
		} else {
			input.IfMatch = &wanted.IfMatch
		}
		return s.client.PutObject(ctx, input)
	}
	output, err := call[s3.PutObjectOutput](ctx, put, input)
	var cause *predastore.Error
	if !errors.As(err, &cause) || cause.OutcomeUnknown {
		return output, err
	}
	switch cause.Code {
	case "PreconditionFailed", "ConditionalRequestConflict":
		return nil, fmt.Errorf("%w: %w", s.refused, err)
	case "NoSuchKey":
		return nil, s.noSuchKey(aws.StringValue(input.Key))
	}
	return nil, err
}

// DeleteObject deletes an object. As in S3, it succeeds for a missing one unless it has a condition.
func (s *Store) DeleteObject(ctx context.Context, input *s3.DeleteObjectInput) (*s3.DeleteObjectOutput, error) {
	output, err := call[s3.DeleteObjectOutput](ctx, s.client.DeleteObject, input)
	if errors.Is(err, predastore.ErrNoSuchKey) {
		return nil, s.noSuchKey(aws.StringValue(input.Key))
	}
	return output, err
}

// ListObjectsV2 returns one page of a listing.
func (s *Store) ListObjectsV2(ctx context.Context, input *s3.ListObjectsV2Input) (*s3.ListObjectsV2Output, error) {
	return call[s3.ListObjectsV2Output](ctx, s.client.ListObjectsV2, input)
}

// EnsureBucket creates a bucket unless the caller can already use it.
func (s *Store) EnsureBucket(ctx context.Context, bucket string) error {
	return sdkError(s.client.EnsureBucket(ctx, bucket))
}

// call runs a method of the client with the SDK's input and output.
func call[SDKOutput, SDKInput, Input, Output any, Pointer interface {
	*SDKInput
	request.Validator
}](ctx context.Context, method func(context.Context, *Input) (*Output, error), given Pointer) (*SDKOutput, error) {
	if given == nil {
		given = new(SDKInput)
	}
	if err := given.Validate(); err != nil {
		return nil, err
	}
	input := new(Input)
	if err := copyInput(input, given); err != nil {
		return nil, awserr.New(request.InvalidParameterErrCode, err.Error(), nil)
	}
	result, err := method(ctx, input)
	if err != nil {
		return nil, sdkError(err)
	}
	output := new(SDKOutput)
	if err := copyOutput(output, result); err != nil {
		return nil, awserr.New(request.ErrCodeSerialization, err.Error(), nil)
	}
	return output, nil
}

// failure adds Unwrap, which the SDK's errors lack.
type failure struct {
	awserr.RequestFailure
	cause *predastore.Error
}

func (f failure) Error() string { return f.cause.Error() }

func (f failure) Unwrap() error { return f.cause }

func sdkError(err error) error {
	var cause *predastore.Error
	if !errors.As(err, &cause) {
		return err
	}
	described := awserr.New(cause.Code, cause.Message, cause.Unwrap())
	return failure{awserr.NewRequestFailure(described, cause.StatusCode, cause.RequestID), cause}
}
