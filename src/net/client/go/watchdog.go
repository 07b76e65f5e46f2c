// Detects that the NATS server of a connection has gone silent without closing its socket.
//
// The watchdog works on the socket, because nats.go holds its lock while a write to it blocks.

package predastore

import (
	"net"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
)

const (
	pingInterval    = time.Second
	maxPingsOut     = 240 // as long as nats.go waits by default
	dialAfter       = 2 * time.Second
	dialTimeout     = 2 * time.Second
	greetingTimeout = 1200 * time.Millisecond
)

// Failover is an option for nats.Connect with several URLs. The connection then leaves a server
// within four seconds if that sends nothing, and does not greet a new connection either. Connect
// sets it. A server has two seconds to accept a connection, unless an earlier option sets a dialer.
func Failover() nats.Option {
	return func(options *nats.Options) error {
		if len(options.Servers) < 2 {
			return nil
		}
		dialer := options.CustomDialer
		if dialer == nil && options.Dialer != nil {
			dialer = options.Dialer
		} else if dialer == nil {
			dialer = &net.Dialer{Timeout: dialTimeout}
		}
		if options.PingInterval == nats.DefaultPingInterval {
			options.PingInterval, options.MaxPingsOut = pingInterval, maxPingsOut
		}
		options.CustomDialer = &watchingDialer{dialer, options}
		return nil
	}
}

type watchingDialer struct {
	inner   nats.CustomDialer
	options *nats.Options
}

func (d *watchingDialer) Dial(network, address string) (net.Conn, error) {
	conn, err := d.inner.Dial(network, address)
	// A server that waits for a TLS handshake sends no greeting, and another interval no regular pongs.
	if err != nil || d.options.TLSHandshakeFirst || d.options.PingInterval > pingInterval {
		return conn, err
	}
	watched := &watchedConn{Conn: conn}
	go watched.run(func() bool { return d.isGreeted(network, address) })
	return watched, nil
}

// SkipTLSHandshake is the optional method with which a dialer says that it has done the handshake.
func (d *watchingDialer) SkipTLSHandshake() bool {
	inner, ok := d.inner.(interface{ SkipTLSHandshake() bool })
	return ok && inner.SkipTLSHandshake()
}

func (d *watchingDialer) isGreeted(network, address string) bool {
	result := make(chan bool, 1)
	go func() {
		conn, err := d.inner.Dial(network, address)
		if err == nil {
			defer conn.Close()
			if err = conn.SetReadDeadline(time.Now().Add(greetingTimeout)); err == nil {
				_, err = conn.Read(make([]byte, 1))
			}
		}
		result <- err == nil
	}()
	select {
	case isGreeted := <-result:
		return isGreeted
	case <-time.After(greetingTimeout):
		return false
	}
}

type watchedConn struct {
	net.Conn
	hasRead, isClosed atomic.Bool
}

func (c *watchedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.hasRead.Store(true)
	return n, err
}

func (c *watchedConn) Close() error {
	c.isClosed.Store(true)
	return c.Conn.Close()
}

// run counts ticks instead of reading the clock, so that a pause of this process is not blamed on
// the server.
func (c *watchedConn) run(isGreeted func() bool) {
	for silence := time.Duration(0); !c.isClosed.Load(); silence += tick {
		time.Sleep(tick)
		if c.hasRead.Swap(false) {
			silence = 0
		} else if silence >= dialAfter {
			silence = 0
			if isGreeted() {
				continue
			}
			time.Sleep(tick) // after a pause of this process, the answers may still be unread
			if !c.hasRead.Load() {
				_ = c.Close() // nats.go reports the loss, and connects to the next server
			}
		}
	}
}
