// Routes the messages of one subscription to the exchanges that wait for them. An exchange is one
// attempt of a request together with its body stream.
//
// Invariants:
//  1. The handler of the subscription never blocks, so a slow reader delays no other call.
//  2. No request is published while the connection is down. nats.go would buffer the message, and a
//     write could then run long after its caller gave up.
//  3. Every stream that a node opens is finished or aborted, also if its reply comes after the call has
//     ended. A node has few streams, and would keep an abandoned one for 30 seconds.

package predastore

import (
	"context"
	"errors"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
)

const (
	maxWindow = 32
	// A window of chunks or acknowledgements, a refusal for each, and the control messages.
	queueLength = 3 * maxWindow
	tick        = 250 * time.Millisecond
	// A node sends a heartbeat every 2 s until it replies.
	replyTimeout  = 10 * time.Second
	streamTimeout = 30 * time.Second
)

type inbox struct {
	conn       *nats.Conn
	prefix     string
	closed     chan struct{}
	close      func()
	lastID     atomic.Uint64
	exchanges  sync.Map     // by id
	moving     sync.RWMutex // no exchange begins while the connection returns to its home server
	nodes      nodes
	paths      paths
	isEmbedded bool // the servers are those of the nodes
}

func openInbox(ctx context.Context, conn *nats.Conn) (*inbox, error) {
	in := &inbox{conn: conn, prefix: conn.NewInbox() + ".", closed: make(chan struct{})}
	in.nodes.confirming = make(chan struct{}, 1)
	in.nodes.confirmed, in.nodes.near = map[string]bool{}, map[string]*nearNode{}
	in.nodes.byID, in.paths.byNode = map[string]*node{}, map[string]*path{}
	in.nodes.probed, in.nodes.answered = map[string]time.Time{}, map[answer]time.Time{}
	subscription, err := conn.Subscribe(in.prefix+">", in.deliver)
	if err != nil {
		return nil, local("ServiceUnavailable", "the connection cannot subscribe", err)
	}
	in.close = sync.OnceFunc(func() {
		for _, x := range in.exchanges.Range {
			x.(*exchange).abortStream()
		}
		close(in.closed)
		_ = subscription.Unsubscribe() // fails only if the subscription has already ended
	})
	ctx, cancel := context.WithTimeout(ctx, replyTimeout)
	defer cancel()
	if err := conn.FlushWithContext(ctx); err != nil {
		in.close()
		return nil, local("ServiceUnavailable", "the NATS server does not answer", err)
	}
	if err := conn.LastError(); isRefusalOf(err, in.prefix+">") {
		in.close()
		return nil, local("AccessDenied", "the connection may not read its replies; "+inboxRemedy(conn), err)
	}
	return in, nil
}

func inboxRemedy(conn *nats.Conn) string {
	user := conn.Opts.User
	if server, err := url.Parse(conn.ConnectedUrl()); err == nil && server.User != nil {
		if _, hasPassword := server.User.Password(); hasPassword { // otherwise the name is a secret token
			user = server.User.Username()
		}
	}
	if user == "" {
		return `connect with nats.CustomInboxPrefix and the prefix of the key, usually "` + ClientInboxPrefix + `"`
	}
	return `an access key connects with nats.CustomInboxPrefix("` + loginInboxes + strings.ReplaceAll(user, ".", "~") + `")`
}

func isRefusalOf(err error, subject string) bool {
	return errors.Is(err, nats.ErrPermissionViolation) && strings.Contains(err.Error(), `"`+subject+`"`)
}

func (in *inbox) deliver(msg *nats.Msg) {
	id, tail, _ := strings.Cut(strings.TrimPrefix(msg.Subject, in.prefix), ".")
	if id == probeID && tail == cutOff && string(msg.Data) == in.conn.ConnectedServerName() {
		go in.leaveServer()
	}
	if id == probeID {
		in.nodes.noteAnswer(tail, msg)
		return
	}
	if msg.Header.Get("S3-Stream") == "confirm" {
		_ = msg.Respond(nil) // without the answer, the node stops pacing its replies
		return
	}
	found, ok := in.exchanges.Load(id)
	if !ok {
		in.abort(abortionOf(msg)) // the exchange is over
		return
	}
	if tail == "q" {
		return // a probe needs no answer
	}
	x := found.(*exchange)
	x.noteSign(msg)
	if upload := x.upload.Load(); upload != nil && upload.takeAck(tail, msg) {
		return
	}
	if msg.Header.Get("S3-Stream") == "ping" {
		// A node keeps the stream of a slow reader only while its pings are answered.
		x.notify(msg.Reply, strconv.AppendInt(nil, x.consumed.Load(), 10))
		if len(msg.Data) > 0 {
			x.wake() // the node waits for its peers
		}
		return
	}
	if abortion := abortionOf(msg); abortion != nil {
		// The exchange may have ended since it was found.
		if x.abortion.Store(abortion); x.isOver.Load() {
			x.abortStream()
		}
	}
	x.progress.Add(1)
	select {
	case x.queue <- msg:
	default: // only a peer that ignores the window gets here; the exchange then fails on the gap
	}
}

type exchange struct {
	inbox *inbox
	id    string
	// subject receives the reply and the chunks of a download, and is the ack base of an upload.
	subject    string
	queue      chan *nats.Msg
	reconnects uint64
	consumed   atomic.Int64 // chunks of a download that the reader has finished
	// What was last published, and the connection's last error before that.
	published    string
	earlierError error
	watch        *watch               // set if the exchange can be repeated on another node
	node         atomic.Pointer[node] // nil until the node has named itself
	isLongPoll   atomic.Bool
	upload       atomic.Pointer[sender]
	progress     atomic.Uint64            // counts the messages of the exchange, except for pings and their answers
	abortion     atomic.Pointer[nats.Msg] // set while the node has a stream open for the exchange
	isOver       atomic.Bool
}

// wakeUp ends a call of next without a message of the node.
var wakeUp = new(nats.Msg)

func (x *exchange) wake() {
	if len(x.queue) == 0 {
		select {
		case x.queue <- wakeUp:
		default: // the messages that have filled the queue meanwhile end the call too
		}
	}
}

func (in *inbox) newExchange() *exchange {
	in.moving.RLock()
	defer in.moving.RUnlock()
	id := strconv.FormatUint(in.lastID.Add(1), 36)
	x := &exchange{inbox: in, id: id, subject: in.prefix + id, queue: make(chan *nats.Msg, queueLength)}
	x.reconnects = in.conn.Stats().Reconnects
	x.earlierError = in.conn.LastError()
	in.exchanges.Store(id, x)
	return x
}

// close releases the node's end of an unfinished stream. Any goroutine may call it.
func (x *exchange) close() {
	x.inbox.exchanges.Delete(x.id)
	x.isOver.Store(true)
	x.abortStream()
}

func (x *exchange) abortStream() { x.inbox.abort(x.abortion.Swap(nil)) }

func (in *inbox) abort(abortion *nats.Msg) {
	if abortion != nil {
		_ = in.conn.PublishMsg(abortion) // otherwise the node times out
	}
}

const abortPayload = `{"Code":"RequestTimeout","Message":"The client gave up the transfer."}`

// abortionOf returns the message that ends the stream which a reply opens, or nil if it opens none.
func abortionOf(reply *nats.Msg) *nats.Msg {
	var stream struct{ To, Ack string }
	if grant := reply.Header.Get("S3-Grant"); grant != "" && decode([]byte(grant), &stream) == nil {
		return &nats.Msg{Subject: stream.To, Header: nats.Header{"S3-Stream": {"abort"}}, Data: []byte(abortPayload)}
	}
	if offer := reply.Header.Get("S3-Body"); strings.Contains(offer, `"ack"`) && decode([]byte(offer), &stream) == nil {
		return &nats.Msg{Subject: stream.Ack + ".x", Data: []byte(abortPayload)}
	}
	return nil
}

// check fails if messages of the exchange may have been lost or refused.
func (x *exchange) check() *Error {
	conn := x.inbox.conn
	select {
	case <-x.inbox.closed:
		return local("RequestCanceled", "the client is closed", nil)
	default:
	}
	if conn.IsClosed() {
		return local("RequestCanceled", "the connection is closed", nats.ErrConnectionClosed)
	}
	// A drain ends the subscription for replies at once, although the connection stays open.
	if conn.IsDraining() {
		return local("RequestCanceled", "the connection is draining; drain your subscriptions before the connection", nats.ErrConnectionDraining)
	}
	if !conn.IsConnected() || conn.Stats().Reconnects != x.reconnects {
		return unreachable("the connection to NATS was lost", nats.ErrDisconnected)
	}
	if err := conn.LastError(); isRefusalOf(err, x.published) && err != x.earlierError {
		return local("AccessDenied", "the NATS server refuses the subject", err)
	}
	return nil
}

func (x *exchange) publish(msg *nats.Msg) *Error {
	if err := x.check(); err != nil {
		return err
	}
	x.published = msg.Subject
	switch err := x.inbox.conn.PublishMsg(msg); {
	case err == nil:
		return nil
	case errors.Is(err, nats.ErrMaxPayload), errors.Is(err, nats.ErrBadSubject):
		return local("ValidationError", "NATS cannot carry the request", err)
	default:
		// nats.go may have written the message, or kept it for the next connection.
		failure := unreachable("the message could not be sent", err)
		failure.OutcomeUnknown = true
		return failure
	}
}

// notify sends a message whose loss the peer detects by its own timeout.
func (x *exchange) notify(subject string, payload []byte) {
	_ = x.inbox.conn.Publish(subject, payload)
}

// next returns the next message. It calls probe, if there is one, at every second silent tick. It counts
// ticks instead of reading the clock, so that a pause of this process is not blamed on the node.
func (x *exchange) next(ctx context.Context, timeout time.Duration, probe func() *Error) (*nats.Msg, *Error) {
	if ctx.Err() != nil {
		return nil, canceled(ctx)
	}
	if len(x.queue) > 0 {
		return x.take(<-x.queue), nil
	}
	ticker := time.NewTicker(tick)
	defer ticker.Stop()
	for silence := time.Duration(0); silence < timeout; silence += tick {
		select {
		case msg := <-x.queue:
			return x.take(msg), nil
		case <-ctx.Done():
			return nil, canceled(ctx)
		case <-x.inbox.closed:
		case <-ticker.C:
		}
		err := x.check()
		if err == nil && probe != nil && silence/tick%2 == 1 {
			err = probe()
		}
		if err != nil {
			return nil, err
		}
		if x.watch != nil && x.watch.isSilent(x) {
			x.inbox.nodes.noteSilence()
			err = interrupted("the node has stopped answering, while others answer")
			err.silent = true
			return nil, err
		}
	}
	return nil, interrupted("the node was silent for " + timeout.String())
}

func (x *exchange) take(msg *nats.Msg) *nats.Msg {
	if x.watch != nil && x.watch.suffix == "" {
		x.watch.suffix = suffixIn(msg)
	}
	return msg
}

func isNoResponders(msg *nats.Msg) bool {
	return len(msg.Data) == 0 && msg.Header.Get("Status") == "503"
}
