// Package predastore is a client of Predastore's S3 operations over NATS. docs/reference/nats-api.md is its
// manual, and specifies the protocol.
//
// Reads are retried. A write is retried only if it is known to have had no effect, or if it has an
// idempotency key. A Client is safe for concurrent use.
package predastore

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"strings"
	"sync/atomic"

	"github.com/nats-io/nats.go"
)

// Options configure a Client. The zero value makes anonymous requests.
type Options struct {
	// AccountID (12 digits) and PrincipalARN name the caller to a store that trusts headers.
	AccountID    string
	PrincipalARN string
	// Credentials, if set, is called for every request, which is then signed for Region.
	Credentials func(context.Context) (Credentials, error)
	Region      string
	// Attempts limits the attempts of a request; 1 disables retries. By default there are four, and
	// for one minute those that reach no node do not count.
	Attempts int
	// IdempotentWrites gives every write a random idempotency key, so that it is also retried when
	// its outcome is unknown. A cluster stores at most 500,000 keys an hour.
	IdempotentWrites bool
	// PartSize is the most bytes in memory of a body that cannot seek: at least 5 MiB, and 8 MiB by
	// default. An object has at most 10,000 parts.
	PartSize int64
	// SendAddress makes a login name its address in each request, so that conditions on aws:SourceIp
	// can be evaluated. Every node must be upgraded.
	SendAddress bool
	// Trace may add the headers traceparent and tracestate to a request.
	Trace func(context.Context, nats.Header)
}

// Client calls the store over one NATS connection.
type Client struct {
	options  Options
	inbox    *inbox
	subjects string // precedes the name of an operation
	ownsConn bool
	home     *homeServer
	// inlineSlots limits the unanswered inline bodies of a login, which is disconnected for a flood.
	inlineSlots chan struct{}
	running     atomic.Int64 // requests; the inline body of a lone one is not paced
}

const (
	defaultPartSize = 8 << 20
	minPartSize     = 5 << 20
	maxResultBytes  = 64 << 20
	loginInboxes    = "s3.inbox."
	// A message above smallMessageBytes takes one of a login's slots: 8 MiB in all.
	loginSlots        = 16
	smallMessageBytes = 16 << 10
)

// New returns a client on a connection that the caller keeps owning. It fails if the server does
// not let the connection read its replies.
func New(ctx context.Context, conn *nats.Conn, options Options) (*Client, error) {
	if options.PartSize == 0 {
		options.PartSize = defaultPartSize
	}
	if options.PartSize < minPartSize {
		return nil, invalid("PartSize must be at least 5 MiB")
	}
	if options.Credentials != nil && options.Region == "" {
		return nil, invalid("signed requests need the Region of the cluster")
	}
	if !fitsHeader(options.AccountID) || !fitsHeader(options.PrincipalARN) {
		return nil, invalid("AccountID and PrincipalARN " + headerRule)
	}
	inbox, err := openInbox(ctx, conn)
	if err != nil {
		return nil, err
	}
	client := &Client{options: options, inbox: inbox, subjects: "s3."}
	if login, ok := strings.CutPrefix(conn.Opts.InboxPrefix, loginInboxes); ok {
		client.subjects = "s3.as." + login + "."
		client.inlineSlots = make(chan struct{}, loginSlots)
		inbox.isEmbedded = true
	}
	return client, nil
}

// subjectOf returns the subject of an operation. The address can change when the client reconnects.
func (c *Client) subjectOf(name string) string {
	if c.options.SendAddress && c.subjects != "s3." {
		if address, err := c.inbox.conn.GetClientIP(); err == nil {
			token := strings.ReplaceAll(address.String(), ".", "~")
			return strings.TrimSuffix(c.subjects, ".") + "=" + token + "." + name
		}
	}
	return c.subjects + name
}

// Close ends the calls and downloads in progress. It closes the connection only if Connect opened it.
func (c *Client) Close() {
	c.inbox.close()
	if c.ownsConn {
		c.inbox.conn.Close()
	}
}

// Call runs an operation that has no body, such as "CopyObject", with the caller's own types. The
// input is marshalled as JSON with AWS's names, so it may be a struct of an AWS SDK. An input that
// JSON would drop or change is refused. The input and the output may be nil.
func (c *Client) Call(ctx context.Context, operation string, input, output any) error {
	_, err := c.run(ctx, request{operation: operation, input: input}, output)
	return err
}

// request is one call of an operation, which may take several attempts.
type request struct {
	operation      string
	input          any
	document       []byte // the input as JSON, which prepare sets
	body           *source
	idempotencyKey string
	hasClientToken bool // the input has an idempotency key of its own
	isAppend       bool
	repeatable     bool // running it twice does no harm
}

// run makes the attempts of a request, and decodes its result into output.
func (c *Client) run(ctx context.Context, req request, output any) (nats.Header, error) {
	if err := req.prepare(); err != nil {
		return nil, err
	}
	isWrite := !isRead(req.operation) && !req.repeatable
	if isWrite && req.idempotencyKey == "" && c.options.IdempotentWrites && effectOf(req.operation) == writes {
		req.idempotencyKey = c.newIdempotencyKey()
	}
	retry := c.newRetry()
	mayHaveRun := false
	for {
		header, err := c.attempt(ctx, req, output)
		if err == nil {
			return header, nil
		}
		if mistake := misspelling(req.operation, err); mistake != nil {
			return nil, mistake
		}
		mayHaveRun = mayHaveRun || isWrite && err.OutcomeUnknown
		if !mayHaveRun || req.idempotencyKey != "" || req.hasClientToken {
			err = retry.wait(ctx, err)
		}
		if err != nil {
			err.OutcomeUnknown = mayHaveRun
			return nil, err
		}
	}
}

func (c *Client) attempt(ctx context.Context, req request, output any) (nats.Header, *Error) {
	exchange := c.beginAttempt()
	defer exchange.close()
	reply, err := c.send(ctx, exchange, req)
	if err != nil {
		return nil, err
	}
	result := reply.Data
	if reply.Header.Get("S3-Body") != "" {
		if result, err = receiveResult(ctx, exchange, reply); err != nil {
			err.OutcomeUnknown = true
			return nil, err
		}
	}
	if output == nil {
		return reply.Header, nil
	}
	return reply.Header, decode(result, output)
}

// receiveResult reads a result that exceeds one message.
func receiveResult(ctx context.Context, exchange *exchange, reply *nats.Msg) ([]byte, *Error) {
	var offer bodyOffer
	if err := decode([]byte(reply.Header.Get("S3-Body")), &offer); err != nil {
		return nil, err
	}
	if offer.Kind != "stream" || len(reply.Data) > 0 || offer.Length > maxResultBytes {
		return nil, invalid("the reply has a body: use GetObject")
	}
	stream, err := startReceiver(exchange, offer)
	var result []byte
	for err == nil && int64(len(result)) < offer.Length {
		var chunk []byte
		chunk, err = stream.next(ctx)
		result = append(result, chunk...)
	}
	return result, err
}

// newIdempotencyKey returns "" for an anonymous client, because keys belong to accounts.
func (c *Client) newIdempotencyKey() string {
	if c.options.AccountID == "" && c.options.Credentials == nil && c.subjects == "s3." {
		return ""
	}
	return rand.Text()
}

func decode(document []byte, output any) *Error {
	if err := json.Unmarshal(document, output); err != nil {
		failure := local("SerializationError", "the reply cannot be read", err)
		failure.OutcomeUnknown = true
		return failure
	}
	return nil
}

// valueOf returns a copy of the input. Nil counts as empty, so that the node names what is missing.
func valueOf[Input any](input *Input) (value Input) {
	if input != nil {
		value = *input
	}
	return value
}

// call runs a request and returns its result.
func call[Output any](ctx context.Context, c *Client, req request) (*Output, error) {
	output := new(Output)
	header, err := c.run(ctx, req, output)
	if err != nil {
		return nil, err
	}
	if result, ok := any(output).(interface{ setHeader(nats.Header) }); ok {
		result.setHeader(header)
	}
	return output, nil
}

// EnsureBucket creates a bucket unless the caller can already use it.
func (c *Client) EnsureBucket(ctx context.Context, bucket string) error {
	input := struct{ Bucket string }{bucket}
	if err := c.Call(ctx, "HeadBucket", input, nil); !errors.Is(err, ErrNoSuchBucket) {
		return err
	}
	_, err := c.run(ctx, request{operation: "CreateBucket", input: input, repeatable: true}, nil)
	if errors.Is(err, &Error{Code: "BucketAlreadyOwnedByYou"}) {
		return nil
	}
	return err
}
