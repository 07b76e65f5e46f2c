package predastore

import (
	"encoding/json"
	"errors"
	"io"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
)

type members = map[string]any

type rawText string

func (r rawText) MarshalText() ([]byte, error) { return []byte(r), nil }

func TestAnInputThatJSONWouldDropOrChangeIsRefused(t *testing.T) {
	type left struct{ VersionId string }
	type right struct{ VersionId string }
	for want, input := range map[string]any{
		"input.Body is a reader": struct {
			*PutObjectInput
			StorageClass string
		}{&PutObjectInput{Body: strings.NewReader("new")}, "STANDARD_IA"},
		`input["Body"] is a reader`:             members{"Body": strings.NewReader("new")},
		"input.Data is a reader":                struct{ Data io.Reader }{strings.NewReader("new")},
		"input.ContentLength would not be sent": PutObjectInput{ContentLength: 3},
		"input.IfMatch is empty":                PutObjectInput{IfMatch: Ptr("")},
		"input.CopySourceIfNoneMatch is empty":  CopyObjectInput{CopySourceIfNoneMatch: Ptr("")},
		"input.ifMatch would not be sent":       struct{ Key, ifMatch string }{"k", "etag"},
		"input.StorageClass would not be sent": struct {
			PutObjectInput
			StorageClass string
		}{PutObjectInput: PutObjectInput{StorageClass: "STANDARD_IA"}},
		"input.ReplicaVersionId is not valid":          &PutObjectInput{ReplicaVersionId: "\xff"},
		`input.Metadata["\xff"] is not valid`:          PutObjectInput{Metadata: map[string]string{"\xff": ""}},
		"input.Delete.Objects[1].Key is not valid":     DeleteObjectsInput{Delete: Delete{Objects: []ObjectIdentifier{{}, {Key: "a\xff"}}}},
		`input["Objects"][0]["Key"] is not valid`:      members{"Objects": []members{{"Key": Ptr("a\xff")}}},
		`input["Key"] is not valid`:                    members{"Key": rawText("a\xff")},
		"input is not valid":                           json.RawMessage("{\"Key\":\"a\xff\"}"),
		"IdempotencyKey must be UTF-8 without control": PutObjectInput{IdempotencyKey: "a\nb"},
	} {
		expectRefusal(t, request{operation: "PutObject", input: input}, want)
	}
	tie := struct {
		left
		right
	}{left: left{"1"}}
	expectRefusal(t, request{operation: "DeleteObject", input: tie}, "input.VersionId would not be sent")
	expectRefusal(t, request{operation: "CreateAccessKey", idempotencyKey: "1"}, "takes no IdempotencyKey")
}

func expectRefusal(t *testing.T, req request, want string) {
	t.Helper()
	if err := req.prepare(); err == nil || err.Code != "ValidationError" || !strings.Contains(err.Message, want) {
		t.Errorf("got %v, want %q", err, want)
	}
}

func TestWhatTheCallerGaveIsSent(t *testing.T) {
	type annotated struct {
		Key     string
		Note    string `json:"-"`
		attempt int
	}
	rule := LifecycleRule{Status: "Enabled", Prefix: Ptr(""), Transitions: []Transition{{Days: Ptr[int64](0)}}}
	for want, input := range map[string]any{
		`{}`:              (*ListBucketsInput)(nil),
		`{"Key":"a�"}`:    annotated{"a\uFFFD", "the caller's own", 2},
		`{"Body":"/w=="}`: members{"Body": []byte{0xff}},
		`{"Bucket":"","Key":"","BucketKeyEnabled":false,"WriteOffsetBytes":0}`: PutObjectInput{WriteOffsetBytes: Ptr[int64](0), BucketKeyEnabled: Ptr(false)},
		`{"Status":"Enabled","Prefix":"","Transitions":[{"Days":0}]}`:          rule,
		`{"TagSet":[{"Key":"k","Value":""}]}`:                                  Tagging{TagSet: []Tag{{Key: "k"}}},
	} {
		req := request{operation: "PutObject", input: input}
		expectEqual(t, req.prepare(), nil)
		expectEqual(t, string(req.document), want)
	}
	req := request{operation: "DeleteObject", input: &DeleteObjectInput{IdempotencyKey: "once"}}
	expectEqual(t, req.prepare(), nil)
	expectEqual(t, req.idempotencyKey, "once")
}

func TestEveryOperationHasAMethod(t *testing.T) {
	for _, known := range operationList {
		method, ok := reflect.TypeFor[*Client]().MethodByName(known.name)
		if !ok || method.Type.In(2).Elem() != known.input {
			t.Errorf("%s has no method that takes its input", known.name)
		}
	}
}

func TestErrorsNameTheMistake(t *testing.T) {
	quiet := nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {})
	for name, connect := range connections {
		b, begun := connect(t), time.Now()
		for operation, want := range map[string]string{"CopyObjcet": "CopyObject?", "GetBucketTaging": "GetBucketTagging?", "Head Bucket": "HeadBucket?", "": "methods"} {
			failure := expectCode(t, b.Call(t.Context(), operation, nil, nil), "ValidationError")
			if !strings.Contains(failure.Message, want) || failure.OutcomeUnknown || time.Since(begun) > unreachableTimeout {
				t.Errorf("%s: %v", name, failure)
			}
		}
		must(t, b.Call(t.Context(), "headbucket", HeadBucketInput{Bucket: b.name}, nil))
		_, err := b.PutObject(t.Context(), nil)
		expectEqual(t, strings.Contains(expectCode(t, err, "ValidationError").Message, "Bucket"), true)
	}

	id := variable(t, "AWS_ACCESS_KEY_ID")
	_, err := New(t.Context(), dial(t, variable(t, "NATS_URL"), nats.UserInfo(id, variable(t, "AWS_SECRET_ACCESS_KEY")), quiet), Options{})
	expectEqual(t, errors.Is(err, ErrAccessDenied) && strings.Contains(err.Error(), `CustomInboxPrefix("s3.inbox.`+id+`")`), true)
}

func TestTimesKeepTheirInstant(t *testing.T) {
	b, ctx := sharedBucket(t), t.Context()
	b.put("k", nil)
	later := time.Now().Add(time.Hour).In(time.FixedZone("", -8*3600))
	_, err := b.HeadObject(ctx, &HeadObjectInput{Bucket: b.name, Key: "k", IfUnmodifiedSince: later.Add(-2 * time.Hour)})
	expectCode(t, err, "PreconditionFailed")
	_, err = b.HeadObject(ctx, &HeadObjectInput{Bucket: b.name, Key: "k", IfUnmodifiedSince: later})
	must(t, err)
}
