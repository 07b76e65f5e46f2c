package predastore

import (
	"bytes"
	"context"
	"crypto/md5"
	"errors"
	"fmt"
	"io"
	"iter"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/iotest"

	"github.com/nats-io/nats.go"
)

var connections = map[string]func(*testing.T) bucket{
	"shared": func(t *testing.T) bucket { return sharedBucket(t) },
	"embedded": func(t *testing.T) bucket {
		config := ConfigFromEnv()
		config.AccountID, config.PartSize, config.IdempotentWrites = variable(t, "TEST_ACCOUNT"), minPartSize, true
		client, err := Connect(t.Context(), config)
		must(t, err)
		t.Cleanup(client.Close)
		return newBucket(t, client)
	},
	"login": func(t *testing.T) bucket {
		id, secret := variable(t, "AWS_ACCESS_KEY_ID"), variable(t, "AWS_SECRET_ACCESS_KEY")
		conn := dial(t, variable(t, "NATS_URL"), nats.UserInfo(id, secret), nats.CustomInboxPrefix("s3.inbox."+id))
		return newBucket(t, clientOn(t, conn, Options{PartSize: minPartSize}))
	},
	"signed": func(t *testing.T) bucket {
		return newBucket(t, signingClient(t, variable(t, "AWS_SECRET_ACCESS_KEY")))
	},
}

func signingClient(t *testing.T, secret string) *Client {
	return clientOn(t, dial(t, variable(t, "SHARED_NATS_URL")), Options{
		Credentials: StaticCredentials(variable(t, "AWS_ACCESS_KEY_ID"), secret),
		Region:      variable(t, "AWS_DEFAULT_REGION"),
		PartSize:    minPartSize,
	})
}

func TestBodiesOnEveryKindOfConnection(t *testing.T) {
	for name, connect := range connections {
		t.Run(name, func(t *testing.T) {
			b := connect(t)
			const key = "a  key/ü 😀<&"
			for _, length := range []int{0, 1, maxInlineBytes, maxInlineBytes + 1, minPartSize + 1} {
				data := randomBytes(length)
				expectEqual(t, b.put(key, data).ETag, fmt.Sprintf(`"%x"`, md5.Sum(data)))
				b.expectBody(b.open(key, ""), data)

				data = randomBytes(length)
				output, err := b.PutObject(t.Context(), &PutObjectInput{Bucket: b.name, Key: key, Body: unseekable(data)})
				must(t, err)
				expectEqual(t, output.ETag, fmt.Sprintf(`"%x"`, md5.Sum(data)))
				b.expectBody(b.open(key, ""), data)
			}
		})
	}
}

func TestRangesHeadAndDelete(t *testing.T) {
	b, ctx, data := sharedBucket(t), t.Context(), randomBytes(2*mib)
	stored, err := b.PutObject(ctx, &PutObjectInput{
		Bucket: b.name, Key: "k", Body: bytes.NewReader(data), SkipMD5: true,
		ContentType: "image/png", Metadata: map[string]string{"owner": "ann"},
	})
	must(t, err)
	b.expectBody(b.open("k", ""), data)
	b.expectBody(b.open("k", "bytes=4096-8191"), data[4096:8192])
	b.expectBody(b.open("k", "bytes=7-"), data[7:])
	b.expectBody(b.open("k", "bytes=-5"), data[len(data)-5:])

	head, err := b.HeadObject(ctx, &HeadObjectInput{Bucket: b.name, Key: "k"})
	must(t, err)
	expectEqual(t, fmt.Sprintln(head.ContentLength, head.ETag, head.ContentType, head.Metadata, head.LastModified.IsZero()),
		fmt.Sprintln(2*mib, stored.ETag, "image/png", "map[owner:ann]", false))

	_, err = b.GetObject(ctx, &GetObjectInput{Bucket: b.name, Key: "k", IfNoneMatch: stored.ETag})
	expectEqual(t, errors.Is(err, ErrNotModified), true)
	_, err = b.DeleteObject(ctx, &DeleteObjectInput{Bucket: b.name, Key: "k"})
	must(t, err)
	_, err = b.HeadObject(ctx, &HeadObjectInput{Bucket: b.name, Key: "k"})
	expectEqual(t, errors.Is(err, ErrNoSuchKey), true)
	expectEqual(t, expectCode(t, err, "NoSuchKey").StatusCode, 404)
}

func TestRefusals(t *testing.T) {
	b, ctx := sharedBucket(t), t.Context()
	b.put("k", nil)
	for _, body := range []io.Reader{nil, bytes.NewReader(randomBytes(mib)), unseekable(randomBytes(6 * mib))} {
		_, err := b.PutObject(ctx, &PutObjectInput{Bucket: b.name, Key: "k", Body: body, IfNoneMatch: Ptr("*")})
		expectEqual(t, expectCode(t, err, "PreconditionFailed").OutcomeUnknown, false)
	}
	_, err := b.DeleteObject(ctx, &DeleteObjectInput{Bucket: b.name, Key: "k", IfMatch: Ptr("")})
	expectCode(t, err, "ValidationError")
	_, err = b.DeleteObjects(ctx, &DeleteObjectsInput{Bucket: b.name, Delete: Delete{Objects: []ObjectIdentifier{{Key: "k", ETag: Ptr("")}}}})
	expectCode(t, err, "ValidationError")
	_, err = b.PutObject(ctx, &PutObjectInput{Bucket: "absent", Key: "k", Body: bytes.NewReader(randomBytes(mib))})
	expectCode(t, err, "NoSuchBucket")
	_, err = b.PutObject(ctx, &PutObjectInput{Bucket: b.name, Key: "\xff"})
	expectCode(t, err, "ValidationError")
	expectCode(t, signingClient(t, "wrong").Call(ctx, "ListBuckets", nil, nil), "SignatureDoesNotMatch")

	once := clientOn(t, b.inbox.conn, Options{Attempts: 1})
	expectEqual(t, errors.Is(once.Call(ctx, "NoSuchOperation", nil, nil), nats.ErrNoResponders), true)
	once.Close()
	expectCode(t, once.Call(ctx, "ListBuckets", nil, nil), "RequestCanceled")
	b.put("the connection stays open", nil)

	config := ConfigFromEnv()
	config.InboxPrefix = "_INBOX"
	_, err = Connect(ctx, config, nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {}))
	expectEqual(t, strings.Contains(expectCode(t, err, "AccessDenied").Message, ClientInboxPrefix), true)
}

func TestAFailedBodyStoresNothing(t *testing.T) {
	b := sharedBucket(t)
	for _, length := range []int{100, minPartSize + 100} {
		input := &PutObjectInput{Bucket: b.name, Key: "k"}
		input.Body = io.MultiReader(unseekable(randomBytes(length)), iotest.ErrReader(io.ErrUnexpectedEOF))
		_, err := b.PutObject(t.Context(), input)
		expectEqual(t, errors.Is(expectCode(t, err, "ReadError"), io.ErrUnexpectedEOF), true)

		input.Body, input.ContentLength = unseekable(randomBytes(length)), int64(length+1)
		_, err = b.PutObject(t.Context(), input)
		expectCode(t, err, "IncompleteBody")

		// The context ends while the reader blocks.
		ctx, cancel := context.WithCancel(t.Context())
		reader, writer := io.Pipe()
		go func() {
			writer.Write(randomBytes(length))
			cancel()
		}()
		_, err = b.PutObject(ctx, &PutObjectInput{Bucket: b.name, Key: "k", Body: reader})
		writer.Close()
		expectEqual(t, errors.Is(err, context.Canceled), true)
	}
	expectEqual(t, fmt.Sprint(b.count()), "0 0")
}

func TestAWriteWhoseReplyIsLostIsNeverAppliedTwice(t *testing.T) {
	const request = `"Key":"k"` // no probe has it
	network := new(cutter)
	b := sharedBucket(t, nats.SetCustomDialer(network))
	b.enableVersioning()
	network.cutAfter(request)
	_, err := b.PutObject(t.Context(), &PutObjectInput{Bucket: b.name, Key: "k", Body: strings.NewReader("1"), IdempotencyKey: b.name})
	must(t, err)
	expectEqual(t, fmt.Sprint(b.count()), "1 0")

	network.cutAfter(request)
	b.expectBody(b.open("k", ""), []byte("1"))

	network.cutAfter(request)
	b.put("k", []byte("2"))
	expectEqual(t, fmt.Sprint(b.count()), "2 0")

	network.cutAfter(request)
	_, err = b.DeleteObject(t.Context(), &DeleteObjectInput{Bucket: b.name, Key: "k"})
	expectEqual(t, expectCode(t, err, "ServiceUnavailable").OutcomeUnknown, true)
}

func TestASilentMemberOfTheQueueGroupCostsNoRequest(t *testing.T) {
	b, member := sharedBucket(t, nats.SetCustomDialer(new(farLink))), dial(t, variable(t, "SHARED_NATS_URL"))
	b.enableVersioning()
	b.options.Attempts = 2
	var lost atomic.Int64
	for _, subject := range []string{"s3.putobject", "s3.getobject"} {
		_, err := member.QueueSubscribe(subject, "predastore", func(msg *nats.Msg) {
			if msg.Header.Get("S3-Probe") == "" {
				lost.Add(1)
			}
		})
		must(t, err)
	}
	must(t, member.Flush())
	for range 20 {
		data := randomBytes(100)
		b.put("k", data)
		b.expectBody(b.open("k", ""), data)
	}
	expectEqual(t, fmt.Sprint(b.count()), "20 0")
	expectEqual(t, lost.Load() <= 1, true)
}

func TestAConnectionLeavesASilentServer(t *testing.T) {
	url := variable(t, "SHARED_NATS_URL")
	front := startFreezableProxy(t, strings.TrimPrefix(url, "nats://"))
	b := newBucket(t, clientOn(t, dial(t, front.url+","+url, nats.DontRandomize(), Failover()), Options{AccountID: variable(t, "TEST_ACCOUNT")}))
	front.isFrozen.Store(true)
	data := randomBytes(8 * mib)
	b.put("k", data)
	b.expectBody(b.open("k", ""), data)
	expectEqual(t, b.inbox.conn.ConnectedUrl(), url)
}

func TestTransfersSurviveALostConnection(t *testing.T) {
	network := new(cutter)
	b, data := sharedBucket(t, nats.SetCustomDialer(network)), randomBytes(10*mib)
	network.cutAfter("PUB s3.io.")
	b.put("k", data)
	body := b.open("k", "bytes=3-")
	b.expectBody(io.LimitReader(body, mib), data[3:3+mib])
	network.cutAfter("PUB s3.io.")
	b.expectBody(body, data[3+mib:])
	if reconnects := b.inbox.conn.Stats().Reconnects; reconnects < 2 {
		t.Fatalf("the connection was lost %d times", reconnects)
	}
}

func TestAResumedDownloadNeverMixesVersions(t *testing.T) {
	b, data := sharedBucket(t), randomBytes(6*mib)
	replacedDuringDownload := func() io.Reader {
		b.put("k", data)
		body := b.open("k", "")
		stream := body.(*download).stream
		stream.notify(stream.offer.Ack+".x", []byte(abortPayload)) // the node forgets the stream
		b.put("k", make([]byte, len(data)))
		return body
	}
	_, err := io.ReadAll(replacedDuringDownload())
	expectCode(t, err, "PreconditionFailed")
	b.enableVersioning()
	b.expectBody(replacedDuringDownload(), data)
}

func TestACallFailsAtOnceWhileItsConnectionDrains(t *testing.T) {
	b := sharedBucket(t)
	conn, drains, result := b.inbox.conn, make(chan struct{}), make(chan error)
	_, err := conn.Subscribe("jobs", func(*nats.Msg) {
		<-drains
		_, err := b.PutObject(t.Context(), &PutObjectInput{Bucket: b.name, Key: "late"})
		result <- err
	})
	must(t, err)
	must(t, conn.Publish("jobs", nil))
	must(t, conn.Flush())
	must(t, conn.Drain())
	close(drains)
	failure := expectCode(t, <-result, "RequestCanceled")
	expectEqual(t, failure.Unwrap(), nats.ErrConnectionDraining)
	expectEqual(t, failure.OutcomeUnknown, false)
}

func TestConcurrentCallsShareAClient(t *testing.T) {
	b := sharedBucket(t)
	var group sync.WaitGroup
	for i := range 8 {
		group.Go(func() {
			t.Run(fmt.Sprint(i), func(t *testing.T) {
				own, data := bucket{b.Client, t, b.name}, randomBytes(i*200_000)
				own.put(t.Name(), data)
				own.expectBody(own.open(t.Name(), ""), data)
			})
		})
	}
	group.Wait()
}

func TestTransfersOnASlowLinkLeaveLittleInItsQueue(t *testing.T) {
	for _, size := range []int{300 << 10, 600 << 10} {
		link := new(heldLink)
		b, data := sharedBucket(t, nats.SetCustomDialer(link)), randomBytes(size)
		var calls sync.WaitGroup
		for n := range 16 {
			calls.Go(func() {
				b.put(fmt.Sprint(n), data)
				b.expectBody(b.open(fmt.Sprint(n), ""), data)
			})
		}
		calls.Wait()
		if link.heldBytes == 0 || link.heldBytes > 1<<20 {
			t.Fatalf("bodies of %d bytes have queued %d bytes", size, link.heldBytes)
		}
	}
}

func TestBodiesThatFitAMessageAreStreamedOnASlowLink(t *testing.T) {
	link := new(heldLink)
	b, data := sharedBucket(t, nats.SetCustomDialer(link)), randomBytes(300<<10)
	b.inbox.isEmbedded = true
	b.running.Add(1)
	b.put("key", data)
	b.expectBody(b.open("key", ""), data)
	if link.heldBytes == 0 || link.heldBytes > len(data)/2 {
		t.Fatalf("the body has queued %d bytes", link.heldBytes)
	}
}

func TestAWatchContinuesAListing(t *testing.T) {
	network := new(cutter)
	b, ctx := sharedBucket(t, nats.SetCustomDialer(network)), t.Context()
	for _, key := range []string{"p/a", "p/b", "p/c", "q"} {
		b.put(key, []byte(key))
	}
	var listed []string
	input := &ListObjectsV2Input{Bucket: b.name, Prefix: "p/", MaxKeys: 2}
	for object, err := range b.List(ctx, input) {
		must(t, err)
		listed = append(listed, fmt.Sprint(object.Key, ":", object.Size))
	}
	expectEqual(t, fmt.Sprint(listed), "[p/a:3 p/b:3 p/c:3]")
	page, err := b.ListObjectsV2(ctx, input)
	must(t, err)

	next, stop := iter.Pull2(b.Watch(ctx, &WatchInput{Bucket: b.name, Prefix: "p/", Since: page.Position}))
	defer stop()
	nextChange := func() string {
		for {
			change, err, isOpen := next()
			must(t, err)
			if change.Type != "progress" || !isOpen {
				return change.Type + " " + change.Key
			}
		}
	}
	b.put("q", nil)
	b.put("p/d", nil)
	expectEqual(t, nextChange(), "put p/d")
	_, err = b.DeleteObject(ctx, &DeleteObjectInput{Bucket: b.name, Key: "p/a"})
	must(t, err)
	network.cutAfter("s3.watch")
	expectEqual(t, nextChange(), "delete p/a")

	for _, err = range b.Watch(ctx, &WatchInput{Bucket: "absent"}) {
	}
	expectCode(t, err, "NoSuchBucket")
}

// The structs of the AWS SDK for Go v2 have these forms: null for unset pointers, "" for enumerations.
func TestCallTakesUnsetEnumerations(t *testing.T) {
	b := sharedBucket(t)
	b.put("k", []byte("text"))
	var input struct {
		Bucket, Key, CopySource                                        string
		ContentType                                                    *string
		ACL, AnnotationDirective, ChecksumAlgorithm, MetadataDirective string
		ObjectLockLegalHoldStatus, ObjectLockMode, RequestPayer        string
		ServerSideEncryption, StorageClass, TaggingDirective           string
	}
	input.Bucket, input.Key, input.CopySource = b.name, "copy", b.name+"/k"
	must(t, b.Call(t.Context(), "CopyObject", input, nil))
	b.expectBody(b.open("copy", ""), []byte("text"))
}

func TestADocumentLargerThanOneMessage(t *testing.T) {
	b := sharedBucket(t)
	objects := make([]struct{ Key string }, 250)
	for i := range objects {
		objects[i].Key = fmt.Sprint(strings.Repeat("<", 1000), i) // JSON takes six bytes for each
	}
	var output struct{ Deleted []struct{ Key string } }
	input := map[string]any{"Bucket": b.name, "Delete": map[string]any{"Objects": objects}}
	must(t, b.Call(t.Context(), "DeleteObjects", input, &output))
	expectEqual(t, len(output.Deleted), len(objects))
}

func TestLargeBodiesFromAnotherNatsAccount(t *testing.T) {
	b, data := sharedBucket(t, nats.UserInfo("app", "secret")), randomBytes(9*mib)
	b.put("k", data)
	b.expectBody(b.open("k", ""), data)
}

func TestTheServerOnThisMachineComesFirst(t *testing.T) {
	for isOrdered, want := range map[bool]string{false: "[tls://[::1]:4222 far:4222]", true: "[far:4222 tls://[::1]:4222]"} {
		options := nats.Options{Servers: []string{"far:4222", "tls://[::1]:4222"}, NoRandomize: isOrdered}
		must(t, localServerFirst(&options))
		expectEqual(t, fmt.Sprint(options.Servers, options.NoRandomize), want+" true")
	}
}
