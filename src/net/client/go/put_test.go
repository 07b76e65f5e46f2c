package predastore

import (
	"bytes"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"
)

func seekable(data []byte) io.Reader { return bytes.NewReader(data) }

// standIn returns a client with parts of 1,000 bytes, whose requests succeed unless answer changes the reply.
func standIn(t *testing.T, answer func(request, reply *nats.Msg)) *Client {
	conn := dial(t, variable(t, "SHARED_NATS_URL"))
	client := clientOn(t, conn, Options{})
	client.subjects, client.options.PartSize = "stand-in.", 1000
	_, err := conn.Subscribe("stand-in.*", func(request *nats.Msg) {
		reply := &nats.Msg{Data: []byte(`{"UploadId":"1","ETag":"e"}`)}
		answer(request, reply)
		request.RespondMsg(reply)
	})
	must(t, err)
	return client
}

func TestWarningsOfEveryPartAreReported(t *testing.T) {
	warnings := []nats.Header{{degradedWriteHeader: {"2"}}, {degradedWriteHeader: {"1"}, poolPressureHeader: {"nearfull"}}, nil, {overflowHeader: {"fast"}}}
	client := standIn(t, func(request, reply *nats.Msg) {
		if request.Header.Get("S3-Send") != "" {
			reply.Header, warnings = warnings[0], warnings[1:]
		}
	})
	output, err := client.PutObject(t.Context(), &PutObjectInput{Body: unseekable(make([]byte, 2500))})
	must(t, err)
	expectEqual(t, output.Warnings, Warnings{DegradedWrite: 2, PoolPressure: "nearfull"})
	expectEqual(t, output.Header.Get(poolPressureHeader), "nearfull")
	output, err = client.PutObject(t.Context(), &PutObjectInput{Body: strings.NewReader("small")})
	must(t, err)
	expectEqual(t, output.Warnings, Warnings{Overflow: "fast"})
}

func TestACompletionOmitsWhatAnEarlierReleaseRefuses(t *testing.T) {
	var keys []string
	client := standIn(t, func(request, reply *nats.Msg) {
		if bytes.Contains(request.Data, []byte("MpuObjectSize")) {
			keys = append(keys, request.Header.Get("Spinifex-Idempotency-Key"))
		}
		if bytes.Contains(request.Data, []byte("PutObjectSHA256")) || bytes.Contains(request.Data, []byte("FullObjectMD5")) {
			reply.Header, reply.Data = nats.Header{"Nats-Service-Error-Code": {"400"}}, []byte(`{"Code":"ValidationError"}`)
		}
	})
	_, err := client.PutObject(t.Context(), &PutObjectInput{Body: unseekable(make([]byte, 2500)), IdempotencyKey: "once"})
	must(t, err)
	expectEqual(t, fmt.Sprint(keys), "[once once once]")
}

func TestAStreamNeedsOnlyThePermissionOfOnePutObject(t *testing.T) {
	b, data := sharedBucket(t), randomBytes(minPartSize+1)
	policy := `{"Statement":[{"Effect":"Allow","Principal":"*","Action":"s3:PutObject","Resource":"arn:aws:s3:::` + b.name + `/open"}]}`
	_, err := b.DeletePublicAccessBlock(t.Context(), &DeletePublicAccessBlockInput{Bucket: b.name})
	must(t, err)
	_, err = b.PutBucketPolicy(t.Context(), &PutBucketPolicyInput{Bucket: b.name, Policy: policy})
	must(t, err)
	anonymous := clientOn(t, b.inbox.conn, Options{PartSize: minPartSize})
	_, err = anonymous.PutObject(t.Context(), &PutObjectInput{Bucket: b.name, Key: "open", Body: unseekable(data)})
	must(t, err)
	b.expectBody(b.open("open", ""), data)
	_, err = anonymous.PutObject(t.Context(), &PutObjectInput{Bucket: b.name, Key: "closed", Body: unseekable(data)})
	expectCode(t, err, "AccessDenied")
}
