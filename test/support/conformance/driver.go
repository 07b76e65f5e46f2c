// Makes the calls of the conformance suite with the Go client. Each line of the standard input is a
// command of go-driver.ts, and each line of the output answers one.
//
// Values are copied by the names of the Go fields, not by their JSON tags, so a wrong tag shows.
package main

import (
	"bytes"
	"context"
	"crypto/md5"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"io"
	"log"
	"os"
	"reflect"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"predastore"
)

type command struct {
	ID, Call       int
	Do, Operation  string
	Input          map[string]any
	IdempotencyKey string
	Body           *struct{ File, Kind, Then string }
	IsCancelled    bool
	Bytes, Offset  int64
	Count, Whence  int
}

type answer = map[string]any

// call is the state of one call, which later commands refer to.
type call struct {
	ctx      context.Context
	cancel   context.CancelFunc
	stalled  chan struct{}
	body     io.ReadCloser
	received int64
	digest   hash.Hash
}

func main() {
	client, err := connect()
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	var writing sync.Mutex
	calls, input, output := map[int]*call{}, json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	input.UseNumber()
	for {
		var next command
		if err := input.Decode(&next); err == io.EOF {
			return
		} else if err != nil {
			log.Fatal(err)
		}
		if next.Do == "call" {
			ctx, cancel := context.WithCancel(context.Background())
			calls[next.Call] = &call{ctx: ctx, cancel: cancel, stalled: make(chan struct{}), digest: md5.New()}
		}
		own := calls[next.Call]
		go func() {
			result := own.run(client, next)
			result["id"] = next.ID
			writing.Lock()
			defer writing.Unlock()
			if err := output.Encode(result); err != nil {
				log.Fatal(err)
			}
		}()
	}
}

func connect() (*predastore.Client, error) {
	config := predastore.ConfigFromEnv()
	config.PartSize = 5 << 20
	if config.KeyFile != "" {
		return predastore.Connect(context.Background(), config, nats.ReconnectWait(50*time.Millisecond))
	}
	var options []nats.Option
	if id := os.Getenv("AWS_ACCESS_KEY_ID"); id != "" {
		options = append(options, nats.UserInfo(id, os.Getenv("AWS_SECRET_ACCESS_KEY")), nats.CustomInboxPrefix("s3.inbox."+id))
	}
	conn, err := nats.Connect(config.URL, options...)
	if err != nil {
		return nil, err
	}
	return predastore.New(context.Background(), conn, config.Options)
}

func (c *call) run(client *predastore.Client, next command) answer {
	switch next.Do {
	case "call":
		result, err := c.begin(client, next)
		if err != nil {
			return answer{"error": describe(err)}
		}
		return result
	case "read":
		return c.read(next.Bytes)
	case "readAgain": // until it is closed, a reader must repeat its io.EOF
		if err := c.body.Close(); err != nil {
			return answer{"error": describe(err)}
		}
		return c.read(0)
	case "readAt":
		buffer := make([]byte, next.Bytes)
		n, err := c.body.(io.ReaderAt).ReadAt(buffer, next.Offset)
		result := answer{"lengthBytes": n, "md5": fmt.Sprintf("%x", md5.Sum(buffer[:n]))}
		if err == io.EOF {
			result["isAtEnd"] = true
		} else {
			result["error"] = describe(err)
		}
		return result
	case "seek":
		position, err := c.body.(io.Seeker).Seek(next.Offset, next.Whence)
		return answer{"position": position, "error": describe(err)}
	case "iterate":
		return iterate(client, next)
	case "cancel":
		c.cancel()
	case "close":
		return answer{"error": describe(c.body.Close())}
	case "stalled":
		<-c.stalled
	}
	return answer{}
}

func (c *call) begin(client *predastore.Client, next command) (answer, error) {
	method := reflect.ValueOf(client).MethodByName(next.Operation)
	if next.Operation == "Watch" {
		method = reflect.ValueOf(watcher{client}.firstPoll)
	}
	if !method.IsValid() {
		return nil, fmt.Errorf("the client has no method for %s", next.Operation)
	}
	input := reflect.New(method.Type().In(1).Elem())
	if next.IdempotencyKey != "" {
		next.Input["IdempotencyKey"] = next.IdempotencyKey
	}
	if err := fill(input.Elem(), next.Input); err != nil {
		return nil, err
	}
	if next.Body != nil {
		file, err := os.Open(next.Body.File)
		if err != nil {
			return nil, err
		}
		defer file.Close()
		body, err := c.bodyOf(file, next.Body.Kind, next.Body.Then)
		if err != nil {
			return nil, err
		}
		input.Elem().FieldByName("Body").Set(reflect.ValueOf(body))
	}
	if next.IsCancelled {
		c.cancel()
	}
	results := method.Call([]reflect.Value{reflect.ValueOf(c.ctx), input})
	if err, failed := results[1].Interface().(error); failed {
		return nil, err
	}
	if reader, ok := results[0].Interface().(*predastore.ObjectReader); ok {
		c.body = reader
		return answer{}, nil
	}
	output := plain(results[0]).(answer)
	c.body, _ = output["Body"].(io.ReadCloser)
	result := answer{"output": output, "warnings": output["Warnings"], "verification": output["Verification"]}
	for _, name := range []string{"Body", "Header", "Verification", "Warnings"} {
		delete(output, name)
	}
	if tagged, ok := results[0].Interface().(*predastore.GetObjectTaggingOutput); ok {
		result["tags"] = predastore.TagsOf(tagged.TagSet)
	}
	return result, nil
}

func iterate(client *predastore.Client, next command) answer {
	method, items := reflect.ValueOf(client).MethodByName(next.Operation), []any{}
	input := reflect.New(method.Type().In(1).Elem())
	if err := fill(input.Elem(), next.Input); err != nil {
		return answer{"error": describe(err)}
	}
	for item, failure := range method.Call([]reflect.Value{reflect.ValueOf(context.Background()), input})[0].Seq2() {
		if err, failed := failure.Interface().(error); failed {
			return answer{"items": items, "error": describe(err)}
		}
		if items = append(items, plain(item)); len(items) == next.Count {
			break
		}
	}
	return answer{"items": items}
}

// built returns the result of the client's function that the value names, or nil.
func built(value map[string]any) any {
	for name, argument := range value {
		given := map[string]string{}
		if !strings.HasPrefix(name, "$") || fillByJSON(reflect.ValueOf(&given).Elem(), argument) != nil {
			return nil
		}
		switch version, hasVersion := given["VersionId"]; {
		case name == "$tagging":
			return predastore.Tags(given).Tagging()
		case name == "$tagSet":
			return predastore.Tags(given).TagSet()
		case hasVersion:
			return predastore.CopySourceVersion(given["Bucket"], given["Key"], version)
		default:
			return predastore.CopySource(given["Bucket"], given["Key"])
		}
	}
	return nil
}

type watcher struct{ *predastore.Client }

// firstPoll collects what the iterator yields for one reply.
func (w watcher) firstPoll(ctx context.Context, input *predastore.WatchInput) (*predastore.WatchOutput, error) {
	output := new(predastore.WatchOutput)
	for change, err := range w.Watch(ctx, input) {
		if output.Position = change.Position; err != nil || change.Type == "progress" {
			return output, err
		}
		output.Changes = append(output.Changes, change)
	}
	return nil, errors.New("the watch has ended without an error")
}

type readerFunc func([]byte) (int, error)

func (read readerFunc) Read(p []byte) (int, error) { return read(p) }

func (c *call) bodyOf(file *os.File, kind, then string) (io.Reader, error) {
	switch kind {
	case "bytes":
		data, err := io.ReadAll(file)
		return bytes.NewReader(data), err
	case "file":
		return file, nil
	}
	return io.MultiReader(file, readerFunc(func([]byte) (int, error) {
		switch then {
		case "fail":
			return 0, errors.New("the source failed")
		case "stall":
			close(c.stalled)
			select {}
		}
		return 0, io.EOF
	})), nil
}

// read reads that many bytes, or to the end. The answer describes all bytes that have arrived so far.
func (c *call) read(limit int64) answer {
	var source io.Reader = c.body
	if limit > 0 {
		source = io.LimitReader(source, limit)
	}
	count, err := io.Copy(c.digest, source)
	c.received += count
	return answer{"lengthBytes": c.received, "md5": hex.EncodeToString(c.digest.Sum(nil)), "error": describe(err)}
}

func describe(err error) any {
	var failure *predastore.Error
	if err == nil {
		return nil
	} else if !errors.As(err, &failure) {
		return answer{"code": "untyped", "message": err.Error()}
	}
	return answer{"code": failure.Code, "message": err.Error(), "outcomeUnknown": failure.OutcomeUnknown}
}

// fill stores a JSON value in a Go value.
func fill(target reflect.Value, value any) (err error) {
	if target.Kind() == reflect.Pointer {
		target.Set(reflect.New(target.Type().Elem()))
		return fill(target.Elem(), value)
	}
	switch value := value.(type) {
	case []any:
		target.Set(reflect.MakeSlice(target.Type(), len(value), len(value)))
		for index, item := range value {
			err = errors.Join(err, fill(target.Index(index), item))
		}
	case map[string]any:
		if result := built(value); result != nil {
			target.Set(reflect.ValueOf(result))
			return nil
		}
		if target.Kind() == reflect.Map {
			return fillByJSON(target, value)
		}
		for name, member := range value {
			field := target.FieldByNameFunc(func(own string) bool {
				return strings.EqualFold(own, strings.ReplaceAll(name, "_", ""))
			})
			if !field.IsValid() {
				return fmt.Errorf("%s has no field %s", target.Type(), name)
			}
			err = errors.Join(err, fill(field, member))
		}
	default:
		return fillByJSON(target, value)
	}
	return err
}

func fillByJSON(target reflect.Value, value any) error {
	text, err := json.Marshal(value)
	return errors.Join(err, json.Unmarshal(text, target.Addr().Interface()))
}

// plain converts a Go value to one of JSON, without the fields that have their zero value.
func plain(value reflect.Value) any {
	switch special := value.Interface().(type) {
	case time.Time:
		return special.UTC().Format("2006-01-02T15:04:05.000Z")
	case predastore.Algorithms:
		return special.List()
	}
	switch value.Kind() {
	case reflect.Pointer:
		return plain(value.Elem())
	case reflect.Slice:
		items := make([]any, value.Len())
		for index := range items {
			items[index] = plain(value.Index(index))
		}
		return items
	case reflect.Struct:
		members := answer{}
		for _, field := range reflect.VisibleFields(value.Type()) {
			if member := value.FieldByIndex(field.Index); field.IsExported() && !field.Anonymous && !member.IsZero() {
				members[field.Name] = plain(member)
			}
		}
		return members
	}
	return value.Interface()
}
