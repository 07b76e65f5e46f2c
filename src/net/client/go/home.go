// Returns the connection of Connect to the NATS server on this machine, which it leaves at every restart.
// src/net/client/home-server.ts is the same algorithm, and has its invariants.

package predastore

import (
	"bufio"
	"cmp"
	"encoding/json"
	"net"
	"net/url"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
)

const (
	returnPause   = 5 * time.Second
	moveTimeout   = 3 * time.Second
	greetingBytes = 64 << 10
)

type homeServer struct {
	servers             []string // it is the first
	isChecking, isReady atomic.Bool
}

// homeOf returns nil unless the connection prefers the only one of its servers that is on this machine.
func homeOf(conn *nats.Conn) *homeServer {
	servers := conn.Opts.Servers
	if own := ownServers(servers); len(servers) < 2 || len(own) != 1 || own[0] != servers[0] {
		return nil
	}
	return &homeServer{servers: servers}
}

func hostOf(server string) *url.URL {
	return &url.URL{Host: server[strings.LastIndexAny(server, "/@")+1:]}
}

func addressOf(server string) string {
	host := hostOf(server)
	return net.JoinHostPort(host.Hostname(), cmp.Or(host.Port(), strconv.Itoa(nats.DefaultPort)))
}

// checkHome looks for a ready node beside the home server, if that is due.
func (c *Client) checkHome(operation string) {
	if c.home != nil && operation != "Watch" && c.home.isChecking.CompareAndSwap(false, true) {
		go func() {
			c.home.isReady.Store(c.canReturn(operation))
			time.Sleep(returnPause)
			c.home.isReady.Store(false)
			c.home.isChecking.Store(false)
		}()
	}
}

func (c *Client) canReturn(operation string) bool {
	conn, address := c.inbox.conn, addressOf(c.home.servers[0])
	if !conn.IsConnected() || addressOf(conn.ConnectedUrl()) == address {
		return false
	}
	near := &nearNode{server: serverIDAt(address)}
	if near.server == "" || near.server == conn.ConnectedServerId() {
		return false
	}
	c.searchNear(near, operation)
	return near.suffix != ""
}

// beginAttempt returns the exchange for an attempt of a call. It first moves the connection, if that is due.
func (c *Client) beginAttempt() *exchange {
	if c.home != nil && c.home.isReady.Load() {
		c.inbox.moveIfIdle(c.home)
	}
	return c.inbox.newExchange()
}

// serverIDAt returns "" if no NATS server greets a connection to the address.
func serverIDAt(address string) string {
	conn, err := net.DialTimeout("tcp", address, greetingTimeout)
	if err != nil {
		return ""
	}
	defer conn.Close()
	if conn.SetReadDeadline(time.Now().Add(greetingTimeout)) != nil {
		return ""
	}
	var info nats.ServerInfo
	line, err := bufio.NewReaderSize(conn, greetingBytes).ReadSlice('\n')
	if err != nil || json.Unmarshal([]byte(strings.TrimPrefix(string(line), "INFO")), &info) != nil {
		return ""
	}
	return info.ID
}

func (in *inbox) moveIfIdle(home *homeServer) {
	in.moving.Lock()
	defer in.moving.Unlock()
	for _, x := range in.exchanges.Range {
		if !x.(*exchange).isLongPoll.Load() {
			return // the next call tries again
		}
	}
	// The last two fail only if the connection is closed.
	if home.isReady.Swap(false) && in.conn.SetServerPool(home.servers) == nil && in.conn.ForceReconnect() == nil {
		for start := time.Now(); in.conn.IsReconnecting() && time.Since(start) < moveTimeout; {
			time.Sleep(time.Millisecond)
		}
	}
}
