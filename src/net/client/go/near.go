// Keeps the calls of a client with the node on its own machine, so that they cross no link.
// src/net/client/near-node.ts is the same algorithm, and has its invariants.

package predastore

import (
	"context"
	"crypto/rand"
	"net/netip"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
)

const (
	// For freshTime, a reply counts as the answer to a probe.
	freshTime = 250 * time.Millisecond
	// How long a call waits for the first search, and for a probe.
	nearWait     = time.Second
	searchProbes = 16
	searchPause  = 2 * time.Second
)

// nearNode is what is known about the near node of one operation.
type nearNode struct {
	server      string
	firstSearch context.Context // ends when calls no longer wait for it
	sync.Mutex
	suffix               string
	isSearching          bool
	searchAt, freshUntil time.Time
	tokens               []freshToken // unused, the newest last
}

type freshToken struct {
	token string
	until time.Time
}

// localServer returns the id of the connection's server if that runs on this machine.
func localServer(conn *nats.Conn) string {
	own, ownErr := netip.ParseAddrPort(conn.LocalAddr())
	peer, peerErr := netip.ParseAddrPort(conn.ConnectedAddr())
	if ownErr != nil || peerErr != nil || own.Addr() != peer.Addr() && !peer.Addr().IsLoopback() {
		return ""
	}
	return conn.ConnectedServerId()
}

// nearRoute returns the zero route if the request has to go to the queue group.
func (c *Client) nearRoute(ctx context.Context, req request) route {
	near := c.nearNodeOf(req.operation)
	if near == nil {
		return route{}
	}
	select {
	case <-near.firstSearch.Done():
	case <-ctx.Done():
		return route{}
	}
	to, isFresh := c.recall(near, req)
	if to.suffix == "" || !isFresh && !c.probeNear(ctx, req.operation, &to) {
		return route{}
	}
	if to.writeToken != "" {
		to.requestID = rand.Text()
	}
	return to
}

// nearNodeOf starts the first search for an operation. It returns nil if no node can be near.
func (c *Client) nearNodeOf(operation string) *nearNode {
	server, known := localServer(c.inbox.conn), &c.inbox.nodes
	known.Lock()
	defer known.Unlock()
	if server == "" || known.isForbidden || operation == "Watch" {
		return nil
	}
	near := known.near[operation]
	if near == nil || near.server != server {
		waiting, stop := context.WithTimeout(context.Background(), nearWait)
		near = &nearNode{server: server, firstSearch: waiting, isSearching: true}
		known.near[operation] = near
		go func() {
			defer stop()
			c.searchNear(near, operation)
		}()
	}
	return near
}

func (c *Client) searchNear(near *nearNode, operation string) {
	suffix := ""
	for sent := 0; sent < searchProbes && suffix == ""; sent++ {
		to, err := c.locate(context.Background(), operation, true, near)
		if err != nil || to.suffix == "" {
			break // the calls meet the same failure, and report it
		}
		if to.near != nil {
			suffix = to.suffix
		}
	}
	near.Lock()
	defer near.Unlock()
	near.suffix, near.isSearching, near.searchAt = suffix, false, time.Now().Add(searchPause)
}

// checkPermission leaves the node if NATS refuses the general subject. The next call reports that.
func (c *Client) checkPermission(near *nearNode, operation string) {
	if _, err := c.locate(context.Background(), operation, true, near); err != nil {
		near.noteReply(nil)
	}
}

// recall reports whether the route needs no probe. It starts a search or a check if one is due.
func (c *Client) recall(near *nearNode, req request) (route, bool) {
	near.Lock()
	defer near.Unlock()
	to, now := route{suffix: near.suffix, near: near}, time.Now()
	if !near.isSearching && now.After(near.searchAt) {
		near.isSearching, near.searchAt = near.suffix == "", now.Add(searchPause)
		if near.isSearching {
			go c.searchNear(near, req.operation)
		} else {
			go c.checkPermission(near, req.operation)
		}
	}
	if last := len(near.tokens) - 1; req.body != nil && last >= 0 && now.Before(near.tokens[last].until) {
		to.writeToken, near.tokens = near.tokens[last].token, near.tokens[:last]
		return to, true
	}
	near.tokens = nil
	return to, isRead(req.operation) && now.Before(near.freshUntil)
}

// probeNear reports whether the node is ready, and adds its token to the route.
func (c *Client) probeNear(ctx context.Context, operation string, to *route) bool {
	x := c.inbox.newExchange()
	defer x.close()
	probe := probeOf(c.subjectOf(strings.ToLower(operation))+"-"+to.suffix, x.subject, "near")
	to.near.ask(probe)
	var answer *nats.Msg
	err := x.publish(probe)
	if err == nil {
		answer, err = x.next(ctx, nearWait, nil)
	}
	if isFromNear(answer) {
		to.writeToken = answer.Header.Get("S3-Write-Token")
		return true
	}
	if err != nil && err.isTransient() {
		c.inbox.nodes.noteSilence()
	}
	c.inbox.nodes.noteRefusal(err)
	to.near.noteReply(nil)
	return false
}

// ask has the node say whether it is near and ready. Like noteReply, it does nothing on nil.
func (near *nearNode) ask(msg *nats.Msg) {
	if near != nil {
		msg.Header.Set("S3-Near", near.server)
	}
}

func isFromNear(reply *nats.Msg) bool { return reply != nil && reply.Header.Get("S3-Near") != "" }

// noteReply takes the reply of a call, or nil if that has ended without one.
func (near *nearNode) noteReply(reply *nats.Msg) {
	if near == nil {
		return
	}
	near.Lock()
	defer near.Unlock()
	if !isFromNear(reply) {
		near.suffix, near.searchAt = "", time.Now().Add(searchPause)
		return
	}
	near.freshUntil = time.Now().Add(freshTime)
	if token := reply.Header.Get("S3-Write-Token"); token != "" {
		near.tokens = append(near.tokens, freshToken{token, near.freshUntil})
		reply.Header.Del("S3-Write-Token") // the caller receives the other headers
	}
}
