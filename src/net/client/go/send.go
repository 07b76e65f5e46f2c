// Sends one request with its body, and waits for the reply.
//
// Invariant: an error has OutcomeUnknown unless the node cannot have run the request.

package predastore

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash"
	"io"
	"strconv"
	"strings"
	"sync/atomic"
	"unicode/utf16"

	"github.com/nats-io/nats.go"
)

const (
	maxInlineBytes = 512 << 10
	maxChunkBytes  = 128 << 10
	headerRoom     = 64 << 10
)

// source is a body that can be sent again: either data, or length bytes of reader from start.
type source struct {
	data      []byte
	reader    io.ReadSeeker
	start     int64
	length    int64
	algorithm string // of the checksum that follows the body
}

func (s *source) open() (io.Reader, *Error) {
	if s.reader == nil {
		return bytes.NewReader(s.data), nil
	}
	if _, err := s.reader.Seek(s.start, io.SeekStart); err != nil {
		return nil, readError(err)
	}
	return s.reader, nil
}

func readError(err error) *Error { return local("ReadError", "the body cannot be read", err) }

func (s *source) claims(digest hash.Hash) string {
	return fmt.Sprintf(`"claims":[{"algorithm":%q,"digest":%q}]`, s.algorithm, digestText(digest))
}

// sendTo sends a request once, and returns its successful reply.
func (c *Client) sendTo(ctx context.Context, x *exchange, req request, to route) (*nats.Msg, *Error) {
	if ctx.Err() != nil {
		return nil, canceled(ctx)
	}
	msg, streamed, err := c.messageOf(ctx, x, req, to)
	if err == nil && c.inlineSlots != nil && len(msg.Data) > smallMessageBytes {
		select {
		case c.inlineSlots <- struct{}{}:
			defer func() { <-c.inlineSlots }()
		case <-ctx.Done():
			return nil, canceled(ctx)
		}
	}
	if err != nil {
		return nil, err
	}
	x.watch = c.watchOf(req, to)
	x.node.Store(c.inbox.nodes.find(to.suffix))
	if c.pacesInline(to) && req.body != nil && streamed == nil && len(msg.Data) > smallMessageBytes {
		inline := &sender{exchange: x, to: msg.Subject, path: c.inbox.paths.join(to.suffix)}
		defer inline.path.leave(inline)
		x.upload.Store(inline)
		err = inline.sendInTurn(ctx, msg)
	} else {
		err = x.publish(msg)
	}
	if err != nil {
		return nil, err
	}
	isComplete := streamed == nil
	reply, err := x.next(ctx, replyTimeout, nil)
	for err == nil && (reply == wakeUp || reply.Header.Get("S3-Alive") != "") {
		reply, err = x.next(ctx, replyTimeout, nil)
	}
	if err == nil && isNoResponders(reply) {
		to.near.noteReply(nil)
		return nil, noResponders(msg.Subject)
	}
	if err == nil && to.cancels && reply.Header.Get("S3-Grant") != "" {
		return nil, invalid("the node asks for the body of a cancellation")
	}
	if err == nil && streamed != nil && reply.Header.Get("S3-Grant") != "" {
		stream := sender{exchange: x, body: streamed}
		reply, err = stream.run(ctx, reply.Header.Get("S3-Grant"), to.suffix)
		isComplete = stream.sentBytes == streamed.length
	}
	to.near.noteReply(reply)
	if err != nil {
		err.OutcomeUnknown = isComplete
		return nil, err
	}
	if reply.Header.Get("Nats-Service-Error-Code") == "" {
		return reply, nil
	}
	err = errorIn(reply)
	err.OutcomeUnknown = isComplete && err.isTransient() && err.Code != "SlowDown" && !err.cancelled
	return nil, err
}

func (c *Client) pacesInline(to route) bool { return to.suffix != "" && c.running.Load() > 1 }

// isTooSlow reports whether a body that fits one message should be streamed. Only the embedded servers
// are known to allow streams to every caller.
func (c *Client) isTooSlow(to route, body *source) bool {
	return c.inbox.isEmbedded && c.pacesInline(to) && !c.inbox.paths.carriesWhole(to.suffix, body.length)
}

// watchOf returns nil for a write that cannot be repeated, because a busy node may still answer it,
// and for a node that cannot be probed.
func (c *Client) watchOf(req request, to route) *watch {
	isRepeatable := isRead(req.operation) || req.repeatable || req.idempotencyKey != "" || to.writeToken != ""
	if !isRepeatable || to.cannotProbe {
		return nil
	}
	name := strings.ToLower(req.operation)
	return &watch{operation: name, subject: c.subjectOf(name), suffix: to.suffix}
}

// messageOf returns the request message, and the body if that has to follow as a stream.
func (c *Client) messageOf(ctx context.Context, x *exchange, req request, to route) (*nats.Msg, *source, *Error) {
	name, parameters := strings.ToLower(req.operation), req.document
	accept := `{"v":1,"stream":true,"alive":2000,"node":true}`
	if req.operation == "GetObject" {
		accept = `{"v":1,"stream":true,"alive":2000,"node":true,"checksum":true}`
		// A subject that the server has refused may be that of the confirmations.
		if c.running.Load() > 1 && !errors.Is(x.earlierError, nats.ErrPermissionViolation) {
			accept = `{"v":1,"stream":true,"alive":2000,"node":true,"checksum":true,"confirm":true}`
		}
	}
	header := nats.Header{"S3-Accept": {accept}}
	msg := &nats.Msg{Subject: c.subjectOf(name), Reply: x.subject, Header: header, Data: parameters}
	if to.suffix != "" {
		msg.Subject += "-" + to.suffix
	}
	to.near.ask(msg)
	if to.cancels {
		header.Set("S3-Cancel", to.writeToken)
	} else {
		setIfGiven(header, "S3-Write-Token", to.writeToken)
	}
	setIfGiven(header, "X-Amz-Request-Id", to.requestID)
	room := c.inbox.conn.MaxPayload() - headerRoom
	streamed, kind := req.body, `"kind":"stream"`
	switch body := req.body; {
	case body == nil && room > 0 && int64(len(parameters)) > room:
		streamed = &source{data: parameters, length: int64(len(parameters)), algorithm: "crc32c"}
		kind += `,"document":true`
		msg.Data = nil
	case body != nil && !to.cancels && body.reader == nil && body.length <= max(0, min(maxInlineBytes, room)) && !c.isTooSlow(to, body):
		digest := newDigest(body.algorithm)
		digest.Write(body.data)
		header.Set("S3-Send", fmt.Sprintf(`{"v":1,"kind":"raw","announced":[%q],%s}`, body.algorithm, body.claims(digest)))
		header.Set("S3-Params", headerJSON(parameters))
		streamed, msg.Data = nil, body.data
	}
	if streamed != nil {
		format := `{"v":1,%s,"length":%d,"ack":%q,"announced":[%q]}`
		header.Set("S3-Send", fmt.Sprintf(format, kind, streamed.length, x.subject, streamed.algorithm))
	}
	setIfGiven(header, "X-Account-ID", c.options.AccountID)
	setIfGiven(header, "X-Principal-ARN", c.options.PrincipalARN)
	setIfGiven(header, "Spinifex-Idempotency-Key", req.idempotencyKey)
	if c.options.Credentials != nil {
		credentials, err := c.options.Credentials(ctx)
		if err != nil {
			return nil, nil, local("AccessDenied", "there are no credentials to sign with", err)
		}
		sign(msg, "s3."+name, credentials, c.options.Region)
	}
	if c.options.Trace != nil {
		c.options.Trace(ctx, header)
	}
	return msg, streamed, nil
}

func setIfGiven(header nats.Header, name, value string) {
	if value != "" {
		header.Set(name, value)
	}
}

// headerJSON escapes all but visible ASCII. That includes spaces, whose number a signature ignores.
func headerJSON(document []byte) string {
	var text []byte
	for _, unit := range utf16.Encode(bytes.Runes(document)) {
		if unit > ' ' && unit <= '~' {
			text = append(text, byte(unit))
		} else {
			text = fmt.Appendf(text, `\u%04x`, unit)
		}
	}
	return string(text)
}

// sender is the sending end of a body stream. Without a body, it sends a request whose body is inline.
type sender struct {
	*exchange
	body      *source
	to        string
	path      *path
	marks     []mark // of the unanswered pings; the path's lock guards them
	sent      int64
	acked     atomic.Int64
	sentBytes int64
	reply     *nats.Msg
}

// run sends the body and returns the reply of the operation, which may come before the body ends.
func (s *sender) run(ctx context.Context, grantHeader, suffix string) (*nats.Msg, *Error) {
	var grant struct {
		To            string
		Chunk, Window int64
	}
	if err := decode([]byte(grantHeader), &grant); err != nil {
		return nil, err
	}
	node := grant.To[:strings.LastIndex(grant.To, ".")+1]
	if suffix != "" && s.body.length <= maxInlineBytes {
		node = suffix // the stream measures the path for the inline bodies that follow
	}
	s.to, s.path = grant.To, s.inbox.paths.join(node)
	defer s.path.leave(s)
	s.upload.Store(s)
	// The node need not wait for a Read of the body that ignores ctx.
	defer context.AfterFunc(ctx, s.abortStream)()
	err := s.sendAll(ctx, max(1, min(grant.Chunk, maxChunkBytes)), max(1, min(grant.Window, maxWindow)))
	for err == nil && s.reply == nil {
		err = s.receive(ctx)
	}
	if err != nil {
		s.abortStream()
	}
	s.abortion.Store(nil)
	return s.reply, err
}

func (s *sender) sendAll(ctx context.Context, chunkBytes, window int64) *Error {
	reader, err := s.body.open()
	if err != nil {
		return err
	}
	digest, buffer := newDigest(s.body.algorithm), make([]byte, chunkBytes)
	for s.sentBytes < s.body.length {
		for len(s.queue) > 0 || s.sent-s.acked.Load() >= window || ctx.Err() != nil {
			if err := s.receive(ctx); err != nil || s.reply != nil {
				return err
			}
		}
		chunk := buffer[:min(chunkBytes, s.path.chunkBytes(), s.body.length-s.sentBytes)]
		if _, err := io.ReadFull(reader, chunk); err != nil {
			return readError(err)
		}
		digest.Write(chunk)
		msg := &nats.Msg{Subject: s.to, Reply: s.subject + "." + strconv.FormatInt(s.sent+1, 10), Data: chunk}
		if err := s.sendInTurn(ctx, msg); err != nil || s.reply != nil {
			return err
		}
	}
	end := fmt.Sprintf(`{"chunks":%d,"bytes":%d,%s}`, s.sent, s.sentBytes, s.body.claims(digest))
	return s.publish(s.control("end", s.subject+".f", end))
}

// sendInTurn waits for room on the path to the node, and then publishes msg.
func (s *sender) sendInTurn(ctx context.Context, msg *nats.Msg) *Error {
	hasTurn, beginsPeriod := s.path.takeTurn(s)
	for ; !hasTurn; hasTurn, beginsPeriod = s.path.takeTurn(s) {
		if err := s.receive(ctx); err != nil || s.reply != nil {
			return err
		}
	}
	defer s.path.endTurn()
	if beginsPeriod {
		if err := s.ping(); err != nil {
			return err
		}
	}
	s.sent++
	if err := s.publish(msg); err != nil {
		return err
	}
	s.sentBytes += int64(len(msg.Data))
	if s.path.count(len(msg.Data)) {
		_ = s.ping() // msg is sent, and the wait for its answer meets the same error
	}
	return nil
}

func (s *sender) ping() *Error {
	s.path.mark(s)
	if s.body == nil {
		return s.publish(probeOf(s.to, s.subject+".p", "waiting"))
	}
	return s.publish(s.control("ping", s.subject+".p", ""))
}

// takeAck handles an acknowledgement or the answer to a ping, and reports whether msg was one. The
// subscription calls it, because other uploads must not wait while this one reads its body.
func (s *sender) takeAck(tail string, msg *nats.Msg) bool {
	if s.body == nil && tail == "p" { // "no responders" too, which says nothing about the request
		s.path.confirm(s)
		s.wake()
		return true
	}
	if isNoResponders(msg) || msg.Header.Get("Nats-Service-Error-Code") != "" {
		return false
	}
	if tail == "p" {
		s.path.confirm(s)
		tail = string(msg.Data)
	}
	number, err := strconv.ParseInt(tail, 10, 64)
	if err != nil {
		return false
	}
	if number > s.acked.Load() {
		s.acked.Store(number)
		s.progress.Add(1)
	}
	s.wake()
	return true
}

func (s *sender) control(kind, reply, payload string) *nats.Msg {
	return &nats.Msg{Subject: s.to, Reply: reply, Header: nats.Header{"S3-Stream": {kind}}, Data: []byte(payload)}
}

// receive handles one message of the node.
func (s *sender) receive(ctx context.Context) *Error {
	timeout := streamTimeout
	if s.body == nil {
		timeout = replyTimeout
	}
	msg, err := s.next(ctx, timeout, s.ping)
	if err != nil {
		return err
	}
	if isNoResponders(msg) {
		return unreachable("the node that received the body is gone", nats.ErrNoResponders)
	}
	// Between NATS accounts, an early error answers a chunk or a ping.
	if msg.Subject == s.subject+".f" || msg.Header.Get("Nats-Service-Error-Code") != "" {
		s.reply = msg
	} else if msg.Subject == s.subject+".x" {
		return errorIn(msg)
	}
	return nil
}
