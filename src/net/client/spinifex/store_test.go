// These tests need a node, which test/cluster/manual/client-examples.test.ts starts.

package spinifex

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go/aws"
	"github.com/aws/aws-sdk-go/aws/awserr"
	"github.com/aws/aws-sdk-go/service/s3"

	predastore "predastore.example/predastore/src/net/client/go"
)

type missing struct{ key string }

func (m *missing) Error() string { return m.key + " is missing" }

// openStore returns a store and a new bucket.
func openStore(t *testing.T) (*Store, *string) {
	if os.Getenv("NATS_URL") == "" {
		t.Skip("NATS_URL is not set")
	}
	client, err := predastore.Connect(t.Context(), predastore.ConfigFromEnv())
	succeed(t, err)
	t.Cleanup(client.Close)
	store := New(client, func(key string) error { return &missing{key} })
	bucket := strings.ToLower(rand.Text())
	succeed(t, store.EnsureBucket(t.Context(), bucket))
	succeed(t, store.EnsureBucket(t.Context(), bucket))
	return store, &bucket
}

func succeed(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func expect[T comparable](t *testing.T, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("%s is %v, not %v", what, got, want)
	}
}

func errorOf[T any](_ T, err error) error { return err }

func codeOf(err error) string {
	var failure awserr.Error
	if errors.As(err, &failure) {
		return failure.Code()
	}
	if absent, ok := err.(*missing); ok {
		return "missing " + absent.key
	}
	return fmt.Sprint(err)
}

// writeCondition has the form of Spinifex's type.
type writeCondition struct {
	IfMatch     string
	IfNoneMatch bool
}

func TestConditionalPut(t *testing.T) {
	plain, bucket := openStore(t)
	refused := errors.New("refused")
	store, key := WithConditions[writeCondition](plain, refused), aws.String("record")
	put := func(text string, condition writeCondition) (*s3.PutObjectOutput, error) {
		return store.PutObjectIf(t.Context(), &s3.PutObjectInput{Bucket: bucket, Key: key, Body: strings.NewReader(text)}, condition)
	}
	absent := writeCondition{IfNoneMatch: true}
	expect(t, "a change of nothing", codeOf(errorOf(put("lost", writeCondition{IfMatch: `"0"`}))), "missing record")
	first, err := put("first", absent)
	succeed(t, err)
	unchanged := writeCondition{IfMatch: *first.ETag}
	second, err := put("second", unchanged)
	succeed(t, err)
	for _, condition := range []writeCondition{absent, unchanged} {
		expect(t, "being refused", errors.Is(errorOf(put("lost", condition)), refused), true)
	}
	for _, condition := range []writeCondition{{}, {IfMatch: *second.ETag, IfNoneMatch: true}} {
		expect(t, "an unclear condition", codeOf(errorOf(put("lost", condition))), "InvalidParameter")
	}
	head, err := store.HeadObject(t.Context(), &s3.HeadObjectInput{Bucket: bucket, Key: key})
	succeed(t, err)
	expect(t, "the ETag", *head.ETag, *second.ETag)
}

func TestObjectsOfEverySize(t *testing.T) {
	store, bucket := openStore(t)
	ctx, key := t.Context(), aws.String("a b/ü+")
	for _, size := range []int64{0, 5, 9 << 20} {
		content := make([]byte, size)
		rand.Read(content)
		put, err := store.PutObject(ctx, &s3.PutObjectInput{
			Bucket: bucket, Key: key, Body: bytes.NewReader(content), ContentLength: &size,
			ContentType: aws.String("a/b"), Metadata: aws.StringMap(map[string]string{"Image-ID": "7", "empty": ""}),
		})
		succeed(t, err)
		head, err := store.HeadObject(ctx, &s3.HeadObjectInput{Bucket: bucket, Key: key})
		succeed(t, err)
		expect(t, "the length", *head.ContentLength, size)
		expect(t, "the ETag", *head.ETag, *put.ETag)
		expect(t, "the type", *head.ContentType, "a/b")
		expect(t, "the metadata", *head.Metadata["Image-Id"]+*head.Metadata["Empty"], "7")
		expect(t, "the absent encoding", head.ContentEncoding, nil)
		expect(t, "having a time", head.LastModified.IsZero(), false)
		object, err := store.GetObject(ctx, &s3.GetObjectInput{Bucket: bucket, Key: key})
		succeed(t, err)
		read, err := io.ReadAll(object.Body)
		succeed(t, errors.Join(err, object.Body.Close()))
		expect(t, "having the content", bytes.Equal(read, content), true)
	}
	part, err := store.GetObject(ctx, &s3.GetObjectInput{Bucket: bucket, Key: key, Range: aws.String("bytes=1-2")})
	succeed(t, err)
	succeed(t, part.Body.Close())
	expect(t, "the range", *part.ContentRange, "bytes 1-2/9437184")

	succeed(t, errorOf(store.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: bucket, Key: key})))
	_, err = store.HeadObject(ctx, &s3.HeadObjectInput{Bucket: bucket, Key: key})
	expect(t, "the deleted object", codeOf(err), "missing "+*key)
}

func TestListingInPages(t *testing.T) {
	store, bucket := openStore(t)
	for _, key := range []string{"p/a", "p/b/1", "p/c", "q"} {
		succeed(t, errorOf(store.PutObject(t.Context(), &s3.PutObjectInput{Bucket: bucket, Key: &key})))
	}
	input := &s3.ListObjectsV2Input{Bucket: bucket, Prefix: aws.String("p/"), Delimiter: aws.String("/"), MaxKeys: aws.Int64(1)}
	var names []string
	for more := true; more; {
		page, err := store.ListObjectsV2(t.Context(), input)
		succeed(t, err)
		expect(t, "the size of a page", len(page.Contents)+len(page.CommonPrefixes), 1)
		for _, object := range page.Contents {
			expect(t, "the size", *object.Size, 0)
			names = append(names, *object.Key)
		}
		for _, common := range page.CommonPrefixes {
			names = append(names, *common.Prefix)
		}
		more, input.ContinuationToken = *page.IsTruncated, page.NextContinuationToken
	}
	expect(t, "the listing", strings.Join(names, " "), "p/a p/b/ p/c")
	expect(t, "the last token", input.ContinuationToken, nil)
}

func TestErrors(t *testing.T) {
	store, bucket := openStore(t)
	ctx, key, none := t.Context(), aws.String("k"), aws.String("no-such-bucket")
	for at, c := range []struct {
		err  error
		want string
	}{
		{errorOf(store.GetObject(ctx, &s3.GetObjectInput{Bucket: bucket, Key: key})), "missing k"},
		{errorOf(store.HeadObject(ctx, &s3.HeadObjectInput{Bucket: bucket, Key: key})), "missing k"},
		{errorOf(store.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: bucket, Key: key})), "<nil>"},
		{errorOf(store.HeadObject(ctx, &s3.HeadObjectInput{Bucket: none, Key: key})), "missing k"},
		{errorOf(store.GetObject(ctx, &s3.GetObjectInput{Bucket: none, Key: key})), "NoSuchBucket"},
		{errorOf(store.PutObject(ctx, &s3.PutObjectInput{Bucket: none, Key: key})), "NoSuchBucket"},
		{errorOf(store.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: none, Key: key})), "NoSuchBucket"},
		{errorOf(store.ListObjectsV2(ctx, &s3.ListObjectsV2Input{Bucket: none})), "NoSuchBucket"},
		{store.EnsureBucket(ctx, "Not_Valid"), "InvalidBucketName"},
		{errorOf(store.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: bucket, Key: key, VersionId: aws.String("")})), "InvalidParameter"},
		{errorOf(store.GetObject(ctx, nil)), "InvalidParameter"},
		{errorOf(store.GetObject(ctx, &s3.GetObjectInput{Bucket: bucket, Key: key, ResponseContentType: key})), "InvalidParameter"},
		{errorOf(store.PutObject(ctx, &s3.PutObjectInput{Bucket: bucket, Key: key, SSECustomerKey: key})), "InvalidParameter"},
		{errorOf(store.PutObject(ctx, &s3.PutObjectInput{Bucket: bucket, Key: key, Metadata: map[string]*string{"a": key, "A": key}})), "InvalidParameter"},
		{errorOf(store.PutObject(ctx, &s3.PutObjectInput{Bucket: bucket, Key: key, Body: strings.NewReader("x"), ContentLength: aws.Int64(0)})), "InvalidParameter"},
		{errorOf(store.ListObjectsV2(ctx, &s3.ListObjectsV2Input{Bucket: bucket, MaxKeys: aws.Int64(0)})), "InvalidParameter"},
		{errorOf(store.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: bucket, Key: aws.String("a\xff")})), "ValidationError"},
	} {
		expect(t, fmt.Sprint("error ", at), codeOf(c.err), c.want)
	}

	_, err := store.ListObjectsV2(ctx, &s3.ListObjectsV2Input{Bucket: none})
	expect(t, "the status", err.(awserr.RequestFailure).StatusCode(), 404)
	expect(t, "wrapping the client's error", errors.Is(err, predastore.ErrNoSuchBucket), true)
	// Spinifex's removal of an account searches the text.
	expect(t, "naming the code", strings.Contains(err.Error(), "NoSuchBucket"), true)

	ended, cancel := context.WithCancel(ctx)
	cancel()
	_, err = store.HeadObject(ended, &s3.HeadObjectInput{Bucket: bucket, Key: key})
	expect(t, "the cancelled call", codeOf(err), "RequestCanceled")
	expect(t, "wrapping the context's error", errors.Is(err, context.Canceled), true)
}

// fill gives everything in a value a content that is not zero.
func fill(value reflect.Value) {
	switch value.Kind() {
	case reflect.Pointer:
		value.Set(reflect.New(value.Type().Elem()))
		fill(value.Elem())
	case reflect.String:
		value.SetString("x")
	case reflect.Int, reflect.Int32, reflect.Int64:
		value.SetInt(7)
	case reflect.Bool:
		value.SetBool(true)
	case reflect.Slice:
		value.Set(reflect.MakeSlice(value.Type(), 1, 1))
		fill(value.Index(0))
	case reflect.Map:
		entry := reflect.New(value.Type().Elem()).Elem()
		fill(entry)
		value.Set(reflect.MakeMap(value.Type()))
		value.SetMapIndex(reflect.ValueOf("x"), entry)
	case reflect.Interface:
		value.Set(reflect.ValueOf(os.Stdin))
	case reflect.Struct:
		if value.Type() == reflect.TypeFor[time.Time]() {
			value.Set(reflect.ValueOf(time.Unix(7, 0)))
		}
		for at := range value.NumField() {
			if value.Field(at).CanSet() {
				fill(value.Field(at))
			}
		}
	}
}

func fieldsOf[T any]() []string {
	var names []string
	for _, field := range reflect.VisibleFields(reflect.TypeFor[T]()) {
		if field.IsExported() {
			names = append(names, field.Name)
		}
	}
	return names
}

func checkFields[SDKInput, Input, SDKOutput, Output any](t *testing.T) {
	for _, name := range fieldsOf[SDKInput]() {
		given, input := new(SDKInput), new(Input)
		fill(reflect.ValueOf(given).Elem().FieldByName(name))
		err := copyInput(input, given)
		canSend := slices.Contains(fieldsOf[Input](), name) && !strings.HasPrefix(name, "SSECustomer")
		expect(t, fmt.Sprintf("accepting %T.%s (%v)", given, name, err), err == nil, canSend)
		expect(t, "sending "+name, !reflect.ValueOf(input).Elem().IsZero(), canSend)
	}
	result, output := new(Output), new(SDKOutput)
	fill(reflect.ValueOf(result).Elem())
	succeed(t, copyOutput(output, result))
	for _, name := range fieldsOf[SDKOutput]() {
		isSet := !reflect.ValueOf(output).Elem().FieldByName(name).IsZero()
		expect(t, "returning "+name, isSet, slices.Contains(fieldsOf[Output](), name))
	}
}

func TestEveryFieldIsCopiedOrRefused(t *testing.T) {
	checkFields[s3.GetObjectInput, predastore.GetObjectInput, s3.GetObjectOutput, predastore.GetObjectOutput](t)
	checkFields[s3.HeadObjectInput, predastore.HeadObjectInput, s3.HeadObjectOutput, predastore.HeadObjectOutput](t)
	checkFields[s3.PutObjectInput, predastore.PutObjectInput, s3.PutObjectOutput, predastore.PutObjectOutput](t)
	checkFields[s3.DeleteObjectInput, predastore.DeleteObjectInput, s3.DeleteObjectOutput, predastore.DeleteObjectOutput](t)
	checkFields[s3.ListObjectsV2Input, predastore.ListObjectsV2Input, s3.ListObjectsV2Output, predastore.ListObjectsV2Output](t)
}
