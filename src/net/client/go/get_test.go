package predastore

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
)

// tap is a dialer whose connection shows the bytes that it receives to a function, which may change them.
type tap struct {
	net.Conn
	look atomic.Pointer[func([]byte) (isDone bool)]
}

func (l *tap) Dial(network, address string) (_ net.Conn, err error) {
	l.Conn, err = net.Dial(network, address)
	return l, err
}

func (l *tap) Read(data []byte) (int, error) {
	n, err := l.Conn.Read(data)
	if look := l.look.Load(); look != nil && (*look)(data[:n]) {
		l.look.Store(nil)
	}
	return n, err
}

func (l *tap) at(text string, act func(found []byte)) {
	l.look.Store(Ptr(func(data []byte) bool {
		at := bytes.Index(data, []byte(text))
		if at >= 0 {
			act(data[at:])
		}
		return at >= 0
	}))
}

// blockedReader can seek, and its Read waits for onRead.
type blockedReader struct {
	io.ReadSeeker
	onRead func()
}

func (r blockedReader) Read(p []byte) (int, error) {
	r.onRead()
	return r.ReadSeeker.Read(p)
}

func TestGivingUpReleasesTheStreamOfTheNode(t *testing.T) {
	link, data := new(tap), randomBytes(6*mib)
	b, observer := sharedBucket(t, nats.SetCustomDialer(link)), dial(t, variable(t, "SHARED_NATS_URL"))
	b.put("k", data)
	aborts := make(chan struct{}, 100)
	_, err := observer.Subscribe("s3.io.>", func(msg *nats.Msg) {
		if string(msg.Data) == abortPayload {
			aborts <- struct{}{}
		}
	})
	must(t, err)
	must(t, observer.Flush())
	expectAbort := func(stage string) {
		select {
		case <-aborts:
		case <-time.After(streamTimeout / 2):
			t.Errorf("the node keeps the stream of %s", stage)
		}
	}
	read, write := &GetObjectInput{Bucket: b.name, Key: "k"}, &PutObjectInput{Bucket: b.name, Key: "new", Body: seekable(data)}

	for header, run := range map[string]func(context.Context) error{
		"S3-Body":  func(ctx context.Context) error { _, err := b.GetObject(ctx, read); return err },
		"S3-Grant": func(ctx context.Context) error { _, err := b.PutObject(ctx, write); return err },
	} {
		ctx, cancel := context.WithCancel(t.Context())
		returned := make(chan struct{})
		link.at(header, func([]byte) { cancel(); <-returned })
		expectEqual(t, errors.Is(run(ctx), context.Canceled), true)
		close(returned)
		expectAbort("a late " + header)
	}

	ctx, cancel := context.WithCancel(t.Context())
	_, err = b.GetObject(ctx, read)
	must(t, err)
	cancel()
	expectAbort("an unread body")

	b.open("k", "").Close()
	expectAbort("a closed body")

	ctx, cancel = context.WithCancel(t.Context())
	write.Body = blockedReader{bytes.NewReader(data), func() { cancel(); expectAbort("a blocked reader") }}
	_, err = b.PutObject(ctx, write)
	expectEqual(t, errors.Is(err, context.Canceled), true)

	expectCode(t, b.Call(t.Context(), "GetObject", read, nil), "ValidationError")
	expectAbort("a Call")

	body := b.open("k", "")
	b.Close()
	expectAbort("a closed client")
	_, err = io.ReadAll(body)
	expectCode(t, err, "RequestCanceled")
}
