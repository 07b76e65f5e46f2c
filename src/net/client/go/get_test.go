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

const filler = "~~~~~~~~"

func (l *tap) changeOneByte() { l.at(filler, func(found []byte) { found[0] ^= 1 }) }

func TestEveryKindOfDownloadIsVerified(t *testing.T) {
	link := new(tap)
	b, ctx := sharedBucket(t, nats.SetCustomDialer(link)), t.Context()
	data := bytes.Repeat([]byte(filler), (minPartSize+mib)/len(filler))
	for key, input := range map[string]PutObjectInput{
		"crc": {}, "sha512": {ChecksumAlgorithm: "SHA512"}, "xxhash": {ChecksumAlgorithm: "XXHASH64"}, "kms": {ServerSideEncryption: "aws:kms"},
	} {
		input.Bucket, input.Key, input.Body = b.name, key, seekable(data)
		_, err := b.PutObject(ctx, &input)
		must(t, err)
	}
	must(t, b.Call(ctx, "PutObject", members{"Bucket": b.name, "Key": "md5", "Body": data[:100]}, nil))
	must(t, b.Call(ctx, "PutObject", members{"Bucket": b.name, "Key": "small kms", "Body": data[:100], "ServerSideEncryption": "aws:kms"}, nil))
	for _, algorithm := range []string{"", "SHA256", "CRC32", "CRC64NVME"} {
		b.putInParts("parts"+algorithm, algorithm, data[:minPartSize], data[minPartSize:])
	}
	for _, each := range []struct {
		input  GetObjectInput
		length int
		want   Verification
	}{
		{GetObjectInput{Key: "crc"}, len(data), VerifiedByChecksum},
		{GetObjectInput{Key: "sha512"}, len(data), VerifiedByChecksum},
		{GetObjectInput{Key: "xxhash"}, len(data), VerifiedByChecksum},
		{GetObjectInput{Key: "kms"}, len(data), VerifiedByChecksum},
		{GetObjectInput{Key: "partsCRC64NVME"}, len(data), VerifiedByChecksum},
		{GetObjectInput{Key: "md5"}, 100, VerifiedByETag},
		{GetObjectInput{Key: "small kms"}, 100, VerifiedByTransfer},
		{GetObjectInput{Key: "parts"}, len(data), VerifiedByTransfer},
		{GetObjectInput{Key: "partsSHA256"}, len(data), VerifiedByTransfer},
		{GetObjectInput{Key: "partsCRC32"}, len(data), VerifiedByTransfer},
		{GetObjectInput{Key: "partsSHA256", PartNumber: 1}, minPartSize, VerifiedByTransfer},
		{GetObjectInput{Key: "crc", Range: "bytes=10-109"}, 100, VerifiedByTransfer},
	} {
		each.input.Bucket = b.name
		for _, isInterrupted := range []bool{false, true} {
			for _, isChanged := range []bool{false, true} {
				if isChanged {
					link.changeOneByte()
				}
				output, err := b.GetObject(ctx, &each.input)
				must(t, err)
				if output.Verification != each.want {
					t.Errorf("%s is verified by %s", each.input.Key, output.Verification)
				}
				got := make([]byte, each.length)
				_, err = io.ReadFull(output.Body, got[:50])
				if stream := output.Body.(*download).stream; isInterrupted && stream != nil {
					stream.abortStream()
				}
				if err == nil {
					_, err = io.ReadFull(output.Body, got[50:])
				}
				_, end := output.Body.Read(make([]byte, 1))
				if isChanged {
					expectCode(t, err, "BadDigest")
					expectCode(t, end, "BadDigest")
				} else if err != nil || end != io.EOF || !bytes.Equal(got, data[:each.length]) {
					t.Fatalf("%s: %v, then %v", each.input.Key, err, end)
				}
				output.Body.Close()
				_, err = io.ReadAll(output.Body)
				expectCode(t, err, "RequestCanceled")
			}
		}
	}
}

func TestADownloadUnderACustomerKeyResumes(t *testing.T) {
	b, data := connections["embedded"](t), randomBytes(6*mib)
	input := withCustomerKey(PutObjectInput{Bucket: b.name, Key: "k", Body: seekable(data)})
	_, err := b.PutObject(t.Context(), &input)
	must(t, err)
	output, err := b.GetObject(t.Context(), readOf(input))
	must(t, err)
	defer output.Body.Close()
	output.Body.(*download).stream.abortStream()
	b.expectBody(output.Body, data)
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
