// Defines the error of every call, and the retry policy.

package predastore

import (
	"cmp"
	"context"
	"encoding/json"
	"math/rand/v2"
	"strconv"
	"time"

	"github.com/nats-io/nats.go"
)

// Error is the type of every error that this package returns, except io.EOF.
type Error struct {
	// Code is the S3 error code. The client adds RequestCanceled, ReadError and SerializationError.
	Code    string
	Message string
	// StatusCode is the HTTP status, or 0 if the error is not the reply of a node.
	StatusCode int
	RequestID  string
	// OutcomeUnknown reports that a failed write may have taken effect, or still may.
	OutcomeUnknown bool

	cause       error
	unreachable bool
	undelivered bool // NATS has given the request to no node
	silent      bool // the node was given up because another one answers
	cancelled   bool // a node has confirmed that the write stores nothing
	retryAfter  time.Duration
}

// Targets for errors.Is, which compares codes only. Any other code works as &Error{Code: "…"}.
var (
	ErrAccessDenied       error = &Error{Code: "AccessDenied"}
	ErrNoSuchBucket       error = &Error{Code: "NoSuchBucket"}
	ErrNoSuchKey          error = &Error{Code: "NoSuchKey"}
	ErrNotModified        error = &Error{Code: "NotModified"}
	ErrPositionExpired    error = &Error{Code: "PositionExpired"}
	ErrPreconditionFailed error = &Error{Code: "PreconditionFailed"}
)

func (e *Error) Error() string {
	text := "predastore: " + e.Code + ": " + e.Message
	if e.cause != nil {
		return text + ": " + e.cause.Error()
	}
	return text
}

// Unwrap returns the error of the context, the body or NATS that caused this one.
func (e *Error) Unwrap() error { return e.cause }

// Is reports whether target has the same code.
func (e *Error) Is(target error) bool {
	other, ok := target.(*Error)
	return ok && other.Code == e.Code
}

func (e *Error) isTransient() bool {
	switch e.Code {
	case "ServiceUnavailable", "SlowDown", "InternalError", "RequestTimeout", "OperationAborted":
		return true
	}
	return false
}

func local(code, message string, cause error) *Error {
	return &Error{Code: code, Message: message, cause: cause}
}

func invalid(message string) *Error { return local("ValidationError", message, nil) }

func interrupted(message string) *Error { return local("ServiceUnavailable", message, nil) }

func unreachable(message string, cause error) *Error {
	return &Error{Code: "ServiceUnavailable", Message: message, cause: cause, unreachable: true}
}

func noResponders(subject string) *Error {
	failure := unreachable("no node serves "+subject+" on this NATS system", nats.ErrNoResponders)
	failure.undelivered = true
	return failure
}

func canceled(ctx context.Context) *Error {
	return local("RequestCanceled", "the call was given up", ctx.Err())
}

// errorIn reads an error reply or the abort of a stream.
func errorIn(msg *nats.Msg) *Error {
	var document struct{ Code, Message string }
	if err := json.Unmarshal(msg.Data, &document); err != nil {
		return local("InternalError", "the node sent an unreadable error", err)
	}
	failure := local(document.Code, document.Message, nil)
	failure.RequestID = msg.Header.Get("X-Amz-Request-Id")
	if failure.Code == "WriteCancelled" {
		failure.Code, failure.cancelled = "ServiceUnavailable", true
	}
	// Only a reply has these headers.
	if status, err := strconv.Atoi(msg.Header.Get("Nats-Service-Error-Code")); err == nil {
		failure.StatusCode = status
	} else if failure.Code == "InvalidRequest" {
		return interrupted("the node no longer knows the body stream: " + failure.Message)
	}
	var detail struct{ Headers map[string]string }
	if json.Unmarshal([]byte(msg.Header.Get("S3-Error-Detail")), &detail) == nil {
		failure.cancelled = failure.cancelled || detail.Headers["X-Predastore-Not-Stored"] != ""
		if seconds, err := strconv.Atoi(detail.Headers["Retry-After"]); err == nil {
			failure.retryAfter = min(time.Duration(seconds)*time.Second, maxBackoff)
		}
	}
	return failure
}

const (
	defaultAttempts = 4
	baseBackoff     = 100 * time.Millisecond
	maxBackoff      = 5 * time.Second
	// All nodes restart when the metadata goes from one member to three.
	unreachableTimeout = time.Minute
)

// retry counts the failures of one request, or those of a download since its last progress.
type retry struct {
	attempts     int
	failures     int
	firstFailure time.Time
	sawSilence   bool
}

func (c *Client) newRetry() retry { return retry{attempts: c.options.Attempts} }

// wait returns nil when it is time for another attempt, or else the error to report.
func (r *retry) wait(ctx context.Context, err *Error) *Error {
	// A node that cannot be probed looks silent while it works. The next attempt finds that out.
	if err.silent && !r.sawSilence {
		r.sawSilence = true
		return nil
	}
	if r.firstFailure.IsZero() {
		r.firstFailure = time.Now()
	}
	if !err.unreachable || r.attempts != 0 || time.Since(r.firstFailure) > unreachableTimeout {
		r.failures++
	}
	if !err.isTransient() || r.failures >= cmp.Or(r.attempts, defaultAttempts) {
		return err
	}
	backoff := baseBackoff/2 + rand.N(min(baseBackoff<<min(r.failures, 6), maxBackoff))
	select {
	case <-time.After(max(backoff, err.retryAfter)):
		return nil
	case <-ctx.Done():
		return local("RequestCanceled", "the call was given up after "+err.Code+" ("+err.Message+")", ctx.Err())
	}
}
