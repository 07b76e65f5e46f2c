// The receiving end of a body stream.
//
// Invariants:
//  1. Every chunk is delivered once and in order, or the stream fails.
//  2. A chunk is acknowledged only when the reader asks for the next, so at most one window waits.

package predastore

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/nats-io/nats.go"
)

// bodyOffer is the header S3-Body.
type bodyOffer struct {
	Kind   string
	Length int64
	Ack    string
	Window int64
	// The checksums of an inline body, or the algorithms of those that will end a stream.
	Claims    []claim
	Announced []string
}

type receiver struct {
	*exchange
	offer           bodyOffer
	received, acked int64
	receivedBytes   int64
	claims          []claim     // of the end
	canResume       func() bool // if set, it decides whether a silent node is left
}

func startReceiver(x *exchange, offer bodyOffer) (*receiver, *Error) {
	offer.Window = min(offer.Window, maxWindow)
	start := &nats.Msg{Subject: offer.Ack + ".0", Reply: x.subject, Data: fmt.Appendf(nil, `{"window":%d}`, offer.Window)}
	return &receiver{exchange: x, offer: offer}, x.publish(start)
}

// next returns the next chunk. It returns the last one only after the node has confirmed the end.
func (r *receiver) next(ctx context.Context) ([]byte, *Error) {
	r.consumed.Store(r.received)
	if r.received-r.acked >= max(1, r.offer.Window/4) {
		r.acked = r.received
		r.notify(r.offer.Ack+"."+strconv.FormatInt(r.acked, 10), nil)
	}
	chunk, err := r.receive(ctx)
	if err != nil {
		return nil, err
	}
	r.received++
	r.receivedBytes += int64(len(chunk.Data))
	// Between NATS accounts, reply subjects are replaced, and a header has the number.
	number := cmp.Or(chunk.Header.Get("S3-Chunk"), strings.TrimPrefix(chunk.Reply, r.offer.Ack+"."))
	if number != strconv.FormatInt(r.received, 10) || r.receivedBytes > r.offer.Length {
		return nil, interrupted("a chunk of the body was lost")
	}
	if r.receivedBytes < r.offer.Length {
		return chunk.Data, nil
	}
	end, err := r.receive(ctx)
	if err != nil {
		return nil, err
	}
	if end.Header.Get("S3-Stream") != "end" {
		return nil, interrupted("the body is longer than announced")
	}
	if len(r.offer.Announced) > 0 {
		var summary struct{ Claims []claim }
		if err := decode(end.Data, &summary); err != nil {
			return nil, err
		}
		r.claims = summary.Claims
	}
	if r.abortion.Swap(nil) != nil {
		r.notify(r.offer.Ack+".f", nil)
	}
	r.close()
	return chunk.Data, nil
}

func (r *receiver) receive(ctx context.Context) (*nats.Msg, *Error) {
	probe := func() *Error { return r.publish(&nats.Msg{Subject: r.offer.Ack + ".q", Reply: r.subject}) }
	msg, err := r.exchange.next(ctx, streamTimeout, probe)
	for msg == wakeUp || r.staysAfter(err) {
		msg, err = r.exchange.next(ctx, streamTimeout, probe)
	}
	switch {
	case err != nil:
		return nil, err
	case isNoResponders(msg):
		return nil, unreachable("the node that sent the body is gone", nats.ErrNoResponders)
	case msg.Header.Get("S3-Stream") == "abort":
		return nil, errorIn(msg)
	}
	return msg, nil
}

// staysAfter reports whether the stream keeps waiting for a silent node, until its timeout.
func (r *receiver) staysAfter(err *Error) bool {
	if err == nil || !err.silent || r.canResume == nil || r.canResume() {
		return false
	}
	r.watch = nil
	return true
}
