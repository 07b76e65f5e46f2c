// The tests need a cluster, which test/cluster/s3/go-client.test.ts starts and names in variables.

package predastore

import (
	"bytes"
	"crypto/rand"
	"errors"
	"io"
	"net"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
)

const mib = 1 << 20

// bucket is a new bucket and a client of it.
type bucket struct {
	*Client
	t    *testing.T
	name string
}

func variable(t *testing.T, name string) string {
	value := os.Getenv(name)
	if value == "" {
		t.Skip("needs a cluster: run npm test -- test/cluster/s3/go-client")
	}
	return value
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func expectCode(t *testing.T, err error, code string) *Error {
	t.Helper()
	var failure *Error
	if !errors.As(err, &failure) || !errors.Is(err, &Error{Code: code}) {
		t.Fatalf("got %v, want %s", err, code)
	}
	return failure
}

func expectEqual[T comparable](t *testing.T, got, want T) {
	t.Helper()
	if got != want {
		t.Fatalf("got %v, want %v", got, want)
	}
}

func randomBytes(length int) []byte {
	data := make([]byte, length)
	rand.Read(data)
	return data
}

// unseekable hides the length of data.
func unseekable(data []byte) io.Reader { return io.MultiReader(bytes.NewReader(data)) }

func dial(t *testing.T, url string, options ...nats.Option) *nats.Conn {
	conn, err := nats.Connect(url, append(options, nats.Timeout(time.Minute), nats.ReconnectWait(50*time.Millisecond))...)
	must(t, err)
	t.Cleanup(conn.Close)
	return conn
}

func clientOn(t *testing.T, conn *nats.Conn, options Options) *Client {
	client, err := New(t.Context(), conn, options)
	must(t, err)
	t.Cleanup(client.Close)
	return client
}

func newBucket(t *testing.T, client *Client) bucket {
	b := bucket{client, t, strings.ToLower(rand.Text())}
	must(t, client.EnsureBucket(t.Context(), b.name))
	return b
}

func sharedBucket(t *testing.T, options ...nats.Option) bucket {
	conn := dial(t, variable(t, "SHARED_NATS_URL"), options...)
	return newBucket(t, clientOn(t, conn, Options{AccountID: variable(t, "TEST_ACCOUNT"), PartSize: minPartSize}))
}

func (b bucket) put(key string, data []byte) *PutObjectOutput {
	b.t.Helper()
	output, err := b.PutObject(b.t.Context(), &PutObjectInput{Bucket: b.name, Key: key, Body: bytes.NewReader(data)})
	must(b.t, err)
	return output
}

func (b bucket) open(key, byteRange string) io.ReadCloser {
	b.t.Helper()
	output, err := b.GetObject(b.t.Context(), &GetObjectInput{Bucket: b.name, Key: key, Range: byteRange})
	must(b.t, err)
	b.t.Cleanup(func() { output.Body.Close() })
	return output.Body
}

func (b bucket) expectBody(body io.Reader, want []byte) {
	b.t.Helper()
	got, err := io.ReadAll(body)
	must(b.t, err)
	if !bytes.Equal(got, want) {
		b.t.Fatalf("the %d bytes that arrived are not the %d expected ones", len(got), len(want))
	}
}

func (b bucket) enableVersioning() {
	input := map[string]any{"Bucket": b.name, "VersioningConfiguration": map[string]string{"Status": "Enabled"}}
	must(b.t, b.Call(b.t.Context(), "PutBucketVersioning", input, nil))
}

// count returns the number of versions and of open uploads.
func (b bucket) count() (versions, uploads int) {
	var listing struct{ Versions, Uploads []struct{ Key string } }
	for _, operation := range []string{"ListObjectVersions", "ListMultipartUploads"} {
		must(b.t, b.Call(b.t.Context(), operation, struct{ Bucket string }{b.name}, &listing))
	}
	return len(listing.Versions), len(listing.Uploads)
}

// cutter is a dialer whose connection fails once, just after it has sent the text of cutAfter.
type cutter struct{ text atomic.Pointer[string] }

func (c *cutter) cutAfter(text string) { c.text.Store(&text) }

func (c *cutter) Dial(network, address string) (net.Conn, error) {
	conn, err := net.Dial(network, address)
	return &cutConn{Conn: conn, cutter: c}, err
}

type cutConn struct {
	net.Conn
	cutter *cutter
	isCut  atomic.Bool
}

func (c *cutConn) Write(data []byte) (int, error) {
	if text := c.cutter.text.Load(); text != nil && bytes.Contains(data, []byte(*text)) {
		c.cutter.text.Store(nil)
		c.isCut.Store(true)
	}
	return c.Conn.Write(data)
}

// Read loses the first bytes that arrive after the cut, which are usually the reply.
func (c *cutConn) Read(data []byte) (int, error) {
	n, err := c.Conn.Read(data)
	if c.isCut.Load() {
		return 0, io.ErrUnexpectedEOF
	}
	return n, err
}

// farLink is a dialer whose server appears to be on another machine, so that no node is near.
type farLink struct{ net.Conn }

func (*farLink) Dial(network, address string) (net.Conn, error) {
	conn, err := net.Dial(network, address)
	return &farLink{conn}, err
}

func (*farLink) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1)} }

// heldLink is a dialer whose connection queues everything for a moment, from the first body on.
type heldLink struct {
	net.Conn
	sync.Mutex
	queue     []byte
	heldBytes int
}

func (l *heldLink) Dial(network, address string) (_ net.Conn, err error) {
	l.Conn, err = net.Dial(network, address)
	return l, err
}

func (l *heldLink) Write(data []byte) (int, error) {
	l.Lock()
	defer l.Unlock()
	if l.heldBytes > 0 || l.queue == nil && len(data) < 8<<10 {
		return l.Conn.Write(data)
	}
	if l.queue == nil {
		time.AfterFunc(300*time.Millisecond, func() {
			l.Lock()
			defer l.Unlock()
			l.heldBytes, _ = l.Conn.Write(l.queue) // the test checks the count
		})
	}
	l.queue = append(l.queue, data...)
	return len(data), nil
}

// freezableProxy stands for a server that stops answering without closing its sockets.
type freezableProxy struct {
	url      string
	isFrozen atomic.Bool
}

func startFreezableProxy(t *testing.T, target string) *freezableProxy {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	t.Cleanup(func() { listener.Close() })
	proxy := &freezableProxy{url: "nats://" + listener.Addr().String()}
	forward := func(to, from net.Conn) {
		defer to.Close()
		for buffer := make([]byte, 64<<10); ; {
			n, err := from.Read(buffer)
			if proxy.isFrozen.Load() {
				<-t.Context().Done()
				return
			}
			if _, writeErr := to.Write(buffer[:n]); err != nil || writeErr != nil {
				return
			}
		}
	}
	go func() {
		for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
			if server, err := net.Dial("tcp", target); err == nil {
				go forward(server, client)
				go forward(client, server)
			}
		}
	}()
	return proxy
}
