// Keeps requests away from a node that has gone silent. docs/internals/protocols.md specifies the probes.
//
// Invariants:
//  1. A write is sent only to a node that has just answered.
//  2. A node counts as silent only if it sends nothing for a second after another node has answered.
//     What it sends for any exchange counts, unless it says that it has left the queue group.
//  3. A suffix is used only after a probe has reached it, which permissions or imports may not allow.
//  4. A PutObject whose outcome is unknown is cancelled, which tells whether it was stored. An append
//     cannot be cancelled.

package predastore

import (
	"context"
	"crypto/rand"
	"errors"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
)

const (
	probeAfter   = time.Second
	confirmAfter = time.Second
	lostAfter    = 3 * time.Second
	// For cautionTime after a lost probe or request, reads too go only to a node that has answered.
	cautionTime   = 30 * time.Second
	probesAtOnce  = 3
	maxConfirmed  = 1000
	leaveInterval = 2 * time.Second
	// After an answer of an earlier release or an unreachable suffix, the client does not probe for this long.
	unsupportedTime = 5 * time.Second
	// The answers to the probes of waiting exchanges arrive below this id.
	probeID = "_"
	// A node that is cut off names its NATS server on this subject, which is beside the operations.
	cutOff = "cutoff"
	// All suffixes of a node begin with the same digits.
	nodeIDLength = 8
)

var servedByAll = []string{"GetObject", "HeadObject", "PutObject", "ListObjectsV2", "Watch"}

var validSuffix = regexp.MustCompile(`^[0-9a-f]{1,64}$`)

// route says how one attempt is sent. The zero value uses the general subject.
type route struct {
	suffix      string
	writeToken  string
	requestID   string
	cancels     bool // the request cancels the write that had the token
	cannotProbe bool
	near        *nearNode // set if the node is on this machine
}

// nodes is what the probes of a client have shown.
type nodes struct {
	sync.Mutex
	cautiousUntil, unsupportedUntil time.Time
	left                            time.Time            // when the client last left a server
	isForbidden                     bool                 // NATS permissions allow only general subjects
	probed                          map[string]time.Time // by subject
	answered                        map[answer]time.Time
	confirmed                       map[string]bool // by subject
	byID                            map[string]*node
	near                            map[string]*nearNode // by operation
	// One suffix is confirmed at a time, because nats.go remembers only the last refusal.
	confirming chan struct{}
}

type answer struct{ operation, suffix string }

// node is what all exchanges have heard of one node.
type node struct {
	signs   atomic.Uint64
	hasLeft atomic.Bool // it is not in the queue group
}

// find returns nil for an empty suffix.
func (n *nodes) find(suffix string) *node {
	if suffix == "" {
		return nil
	}
	n.Lock()
	defer n.Unlock()
	id := suffix[:min(len(suffix), nodeIDLength)]
	if n.byID[id] == nil {
		if len(n.byID) >= maxConfirmed {
			clear(n.byID)
		}
		n.byID[id] = new(node)
	}
	return n.byID[id]
}

// noteSign is called when a message arrives. A slow reader may take it long after its node has stopped.
func (x *exchange) noteSign(msg *nats.Msg) {
	if named := x.inbox.nodes.find(suffixIn(msg)); named != nil {
		x.node.Store(named)
	}
	if from := x.node.Load(); from != nil && !isNoResponders(msg) {
		from.signs.Add(1)
	}
}

func (n *nodes) update(change func()) {
	n.Lock()
	defer n.Unlock()
	change()
}

func (n *nodes) noteSilence() { n.update(func() { n.cautiousUntil = time.Now().Add(cautionTime) }) }

// noteRefusal takes the outcome of a request to one node, and reports whether NATS has refused it.
func (n *nodes) noteRefusal(err *Error) bool {
	isRefused := err != nil && errors.Is(err, nats.ErrPermissionViolation)
	if isRefused {
		n.update(func() { n.isForbidden = true })
	}
	return isRefused
}

func (n *nodes) noteAnswer(operation string, msg *nats.Msg) {
	suffix, hasLeft := suffixIn(msg), msg.Header.Get("S3-Probe") == "left"
	if suffix == "" {
		return
	}
	if n.find(suffix).hasLeft.Store(hasLeft); !hasLeft {
		n.update(func() { n.answered[answer{operation, suffix}] = time.Now() })
	}
}

// answersSince reports whether the node with the suffix has answered, and whether another one has.
func (n *nodes) answersSince(since time.Time, operation, suffix string) (own, other bool) {
	n.Lock()
	defer n.Unlock()
	for from, at := range n.answered {
		if time.Since(at) > cautionTime {
			delete(n.answered, from)
		} else if from.operation == operation && at.After(since) {
			own, other = own || from.suffix == suffix, other || from.suffix != suffix
		}
	}
	return own, other
}

// isProbeDue lets the exchanges that wait share one probe for each subject and tick.
func (n *nodes) isProbeDue(subject string) bool {
	n.Lock()
	defer n.Unlock()
	for other, at := range n.probed {
		if time.Since(at) > tick*3/4 {
			delete(n.probed, other)
		}
	}
	_, isRecent := n.probed[subject]
	if !isRecent {
		n.probed[subject] = time.Now()
	}
	return !isRecent
}

func suffixIn(msg *nats.Msg) string {
	if suffix := msg.Header.Get("S3-Node"); suffix != "" && validSuffix.MatchString(suffix) {
		return suffix
	}
	return ""
}

// probeOf returns a request that runs nothing. Earlier releases refuse its version.
func probeOf(subject, reply, kind string) *nats.Msg {
	return &nats.Msg{Subject: subject, Reply: reply, Header: nats.Header{"S3-Probe": {kind}, "S3-Accept": {`{"v":0}`}}}
}

// send returns the successful reply of one attempt.
func (c *Client) send(ctx context.Context, x *exchange, req request) (*nats.Msg, *Error) {
	c.running.Add(1)
	defer c.running.Add(-1)
	x.isLongPoll.Store(req.operation == "Watch")
	c.checkHome(req.operation)
	reply, err := c.sendToAny(ctx, x, req)
	if err != nil && errors.Is(err, nats.ErrDisconnected) {
		c.inbox.nodes.noteSilence() // the node on the machine of that server may be silent too
	}
	if err != nil && err.undelivered && slices.Contains(servedByAll, req.operation) {
		c.inbox.leaveServer()
	}
	return reply, err
}

// leaveServer moves to another embedded server, because one without nodes may be cut off.
func (in *inbox) leaveServer() {
	conn, isDue := in.conn, false
	if !in.isEmbedded || len(conn.Servers()) < 2 {
		return
	}
	in.nodes.update(func() {
		if isDue = time.Since(in.nodes.left) > leaveInterval; isDue {
			in.nodes.left = time.Now()
		}
	})
	if isDue {
		_ = conn.ForceReconnect() // fails only if the connection is closed
	}
}

func (c *Client) sendToAny(ctx context.Context, x *exchange, req request) (*nats.Msg, *Error) {
	to := c.nearRoute(ctx, req)
	if to.near == nil {
		var err *Error
		if to, err = c.locate(ctx, req.operation, !isRead(req.operation), nil); err != nil {
			return nil, err
		}
	}
	if req.body == nil || req.isAppend {
		to.writeToken = ""
	}
	reply, err := c.sendTo(ctx, x, req, to)
	if err != nil && err.undelivered && to.near != nil {
		return c.sendToAny(ctx, x, req) // the client has left that node
	}
	if err != nil && err.undelivered && to.suffix != "" {
		return c.sendTo(ctx, x, req, route{})
	}
	if to.suffix != "" && c.inbox.nodes.noteRefusal(err) && isRead(req.operation) {
		// The next attempt uses the general subject.
		return nil, interrupted("the NATS server now refuses the subjects of single nodes")
	}
	if err != nil && err.OutcomeUnknown && err.isTransient() && to.writeToken != "" {
		return c.cancel(ctx, req, to, err)
	}
	return reply, err
}

// cancel returns the reply of a PutObject if it was stored. The error has OutcomeUnknown if that
// stays unknown.
func (c *Client) cancel(ctx context.Context, req request, write route, cause *Error) (*nats.Msg, *Error) {
	req.idempotencyKey = "" // the cancelled write may still hold it
	write.cancels, write.near = true, nil
	for retry := c.newRetry(); ; {
		to, err := c.locate(ctx, req.operation, true, nil)
		if err == nil && to.suffix == "" {
			return nil, cause
		}
		if err == nil {
			var reply *nats.Msg
			x := c.inbox.newExchange()
			write.suffix = to.suffix
			reply, err = c.sendTo(ctx, x, req, write)
			x.close()
			if err == nil {
				return reply, nil
			}
		}
		if err.cancelled {
			cause.OutcomeUnknown, cause.retryAfter = false, 0
			return nil, cause
		}
		if retry.wait(ctx, err) != nil {
			return nil, cause
		}
	}
}

// locate finds a node that answers, if the request is a write or a node was silent lately. With near,
// the route may be used only if it leads to the near node.
func (c *Client) locate(ctx context.Context, operation string, isWrite bool, near *nearNode) (route, *Error) {
	var isCautious, isUnsupported bool
	known := &c.inbox.nodes
	known.update(func() {
		now := time.Now()
		isCautious, isUnsupported = now.Before(known.cautiousUntil), known.isForbidden || now.Before(known.unsupportedUntil)
	})
	if isUnsupported || !isWrite && !isCautious {
		return route{cannotProbe: isUnsupported}, nil
	}
	x, subject := c.inbox.newExchange(), c.subjectOf(strings.ToLower(operation))
	reply, sent, err := x.search(ctx, subject, isCautious, near)
	if err != nil || sent == 1 {
		x.close()
	} else {
		go x.countAnswers(sent - 1)
	}
	if err != nil {
		return route{}, err
	}
	if suffixIn(reply) != "" && (near == nil || isFromNear(reply)) {
		err = c.confirm(ctx, subject+"-"+suffixIn(reply))
	}
	isRefused := err != nil && errors.Is(err, nats.ErrPermissionViolation)
	if err != nil && !err.undelivered && !isRefused {
		return route{}, err
	}
	if err != nil || suffixIn(reply) == "" {
		known.update(func() {
			known.isForbidden = known.isForbidden || isRefused
			known.unsupportedUntil = time.Now().Add(unsupportedTime)
		})
		return route{cannotProbe: true}, nil
	}
	to := route{suffix: suffixIn(reply), writeToken: reply.Header.Get("S3-Write-Token")}
	if to.writeToken != "" {
		to.requestID = rand.Text()
	}
	if isFromNear(reply) {
		to.near = near
	}
	return to, nil
}

// confirm probes the subject of one node, unless that has succeeded before.
func (c *Client) confirm(ctx context.Context, subject string) *Error {
	known := &c.inbox.nodes
	var isConfirmed, isForbidden bool
	look := func() { isConfirmed, isForbidden = known.confirmed[subject], known.isForbidden }
	if known.update(look); isConfirmed {
		return nil
	}
	select {
	case known.confirming <- struct{}{}:
		defer func() { <-known.confirming }()
	case <-ctx.Done():
		return canceled(ctx)
	}
	if known.update(look); isConfirmed {
		return nil
	} else if isForbidden {
		return local("AccessDenied", "the NATS server refuses the subject", nats.ErrPermissionViolation)
	}
	x := c.inbox.newExchange()
	defer x.close()
	_, _, err := x.search(ctx, subject, false, nil)
	known.update(func() {
		if len(known.confirmed) >= maxConfirmed {
			clear(known.confirmed)
		}
		known.confirmed[subject] = err == nil
		known.isForbidden = known.isForbidden || err != nil && errors.Is(err, nats.ErrPermissionViolation)
	})
	return err
}

// search probes at once, and again after 100, 100, 200, 200, 400 ms and so on, until a node answers.
func (x *exchange) search(ctx context.Context, subject string, isCautious bool, near *nearNode) (*nats.Msg, int, *Error) {
	probe := probeOf(subject, x.subject, "1")
	near.ask(probe)
	sent, count := 0, 1
	if isCautious {
		count = probesAtOnce
	}
	for round, waited := 0, time.Duration(0); waited < replyTimeout; round++ {
		if ctx.Err() != nil {
			return nil, sent, canceled(ctx)
		}
		for range count {
			if err := x.publish(probe); err != nil {
				err.OutcomeUnknown = false
				return nil, sent, err
			}
			sent++
		}
		delay := min(100*time.Millisecond<<min(round/2, 4), time.Second)
		select {
		case reply := <-x.queue:
			if isNoResponders(reply) {
				return nil, sent, noResponders(subject)
			}
			return reply, sent, nil
		case <-ctx.Done():
		case <-x.inbox.closed:
		case <-time.After(delay):
			waited += delay
			x.inbox.checkServer(subject)
		}
	}
	return nil, sent, interrupted("no node answered for " + replyTimeout.String())
}

// countAnswers waits for the other probes of a search. A lost one shows that a node is still silent.
func (x *exchange) countAnswers(expected int) {
	defer x.close()
	deadline := time.After(lostAfter)
	for range expected {
		select {
		case <-x.queue:
		case <-deadline:
			x.inbox.nodes.noteSilence()
			return
		}
	}
}

// watch detects that the node of an exchange has gone silent.
type watch struct {
	operation, subject string        // the subject is the general one
	suffix             string        // empty until the node has named itself
	idle               time.Duration // since the exchange has moved
	quiet, confirming  time.Duration // since the node has sent anything, and since another has answered
	checked            time.Time
	progress, signs    uint64 // of the exchange and its node at that time
}

// isSilent is called at every tick without a message.
func (w *watch) isSilent(x *exchange) bool {
	in, since := x.inbox, w.checked
	if progress := x.progress.Load(); progress != w.progress {
		w.progress, w.idle, w.quiet, w.confirming = progress, 0, 0, 0
	}
	if from := x.node.Load(); from != nil && !from.hasLeft.Load() && from.signs.Load() != w.signs {
		w.signs, w.quiet, w.confirming = from.signs.Load(), 0, 0
	}
	w.checked, w.idle, w.quiet = time.Now(), w.idle+tick, w.quiet+tick
	if w.idle < probeAfter {
		return false
	}
	own, other := in.nodes.answersSince(since, w.operation, w.suffix)
	if own {
		w.idle, w.quiet, w.confirming = 0, 0, 0
		return false
	}
	if w.confirming > 0 || other && w.quiet > probeAfter+tick {
		w.confirming += tick
	}
	if w.suffix != "" { // also while the node sends, because it may have left
		in.probe(w.subject+"-"+w.suffix, w.operation)
	}
	if w.confirming == 0 && w.quiet > probeAfter {
		in.probe(w.subject, w.operation)
		in.checkServer(w.subject)
	}
	return w.confirming >= confirmAfter
}

func (in *inbox) checkServer(beside string) {
	if in.isEmbedded {
		in.probe(beside[:strings.LastIndex(beside, ".")+1]+cutOff, cutOff)
	}
}

func (in *inbox) probe(subject, operation string) {
	if in.nodes.isProbeDue(subject) && in.conn.IsConnected() {
		_ = in.conn.PublishMsg(probeOf(subject, in.prefix+probeID+"."+operation, "waiting")) // the next tick repeats it
	}
}
