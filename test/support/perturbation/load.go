// Sends one kind of request to one node, over HTTPS or with the Go client, and prints a line of JSON for each call.
// It reads its plan as JSON from its input; load.ts describes both formats. The content of an object follows from
// its key, so every read is verified.
package main

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/json"
	"encoding/xml"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"log"
	"math/rand/v2"
	"net/http"
	"net/http/httptrace"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"predastore"
)

const (
	bucket     = "bench"
	rangeBytes = 4096
	// An object is the part of `noise` that begins at one of this many offsets.
	offsets      = 1 << 20
	refusalPause = time.Second
)

var plan struct {
	Client, Operation, Host              string
	Region, AccessKeyID, SecretAccessKey string
	Keys                                 []string
	SizeBytes, Callers, Count            int
	PerSecond, TimeoutSeconds            float64
}

var noise []byte

type outcome struct {
	Key        string  `json:"key"`
	StartMs    int64   `json:"startMs"`
	Ms         float64 `json:"ms"`
	Error      string  `json:"error,omitempty"`
	IsRefused  bool    `json:"isRefused"`
	IsDegraded bool    `json:"isDegraded"`
	IsRepeated bool    `json:"isRepeated"`
}

// call is the source of an upload, and the sink that verifies a download.
type call struct {
	outcome
	span     string
	content  []byte
	moved    atomic.Int64
	attempts atomic.Int64
}

type callKey struct{}

func (c *call) ReadAt(buffer []byte, offset int64) (int, error) {
	count := copy(buffer, c.content[offset:])
	c.moved.Add(int64(count))
	return count, nil
}

func (c *call) body() io.ReadSeeker { return io.NewSectionReader(c, 0, int64(len(c.content))) }

func (c *call) Write(piece []byte) (int, error) {
	if !bytes.HasPrefix(c.content[c.moved.Load():], piece) {
		return 0, errors.New("wrong bytes")
	}
	c.moved.Add(int64(len(piece)))
	return len(piece), nil
}

func (c *call) verify(body io.Reader) error {
	count, err := io.Copy(c, body)
	if err == nil && count != int64(len(c.content)) {
		return errors.New("wrong length")
	}
	return err
}

type sender func(context.Context, *call) error

func sign(request *http.Request) {
	const payload, signed = "UNSIGNED-PAYLOAD", "host;x-amz-content-sha256;x-amz-date"
	now := time.Now().UTC().Format("20060102T150405Z")
	scope := now[:8] + "/" + plan.Region + "/s3/aws4_request"
	canonical := strings.Join([]string{
		request.Method, request.URL.Path, "",
		"host:" + request.Host, "x-amz-content-sha256:" + payload, "x-amz-date:" + now, "",
		signed, payload,
	}, "\n")
	toSign := fmt.Sprintf("AWS4-HMAC-SHA256\n%s\n%s\n%x", now, scope, sha256.Sum256([]byte(canonical)))
	signature := []byte("AWS4" + plan.SecretAccessKey)
	for _, text := range append(strings.Split(scope, "/"), toSign) {
		mac := hmac.New(sha256.New, signature)
		mac.Write([]byte(text))
		signature = mac.Sum(nil)
	}
	request.Header.Set("X-Amz-Date", now)
	request.Header.Set("X-Amz-Content-Sha256", payload)
	request.Header.Set("Authorization", fmt.Sprintf(
		"AWS4-HMAC-SHA256 Credential=%s/%s, SignedHeaders=%s, Signature=%x", plan.AccessKeyID, scope, signed, signature))
}

// An upload waits for "100 Continue", which shows whether a refusal came before its body was read.
var transport = &http.Transport{MaxIdleConnsPerHost: 1000, IdleConnTimeout: 30 * time.Second, ExpectContinueTimeout: time.Hour}

func sendOverHTTPS(ctx context.Context, c *call) error {
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{WroteHeaders: func() { c.attempts.Add(1) }})
	request, err := http.NewRequestWithContext(ctx, "GET", "https://"+plan.Host+"/"+bucket+"/"+c.Key, nil)
	if err != nil {
		return err
	}
	if plan.Operation == "put" {
		request.Method, request.Body, request.ContentLength = "PUT", io.NopCloser(c.body()), int64(len(c.content))
		if len(c.content) > rangeBytes {
			request.Header.Set("Expect", "100-continue")
		}
	} else if c.span != "" {
		request.Header.Set("Range", c.span)
	}
	sign(request)
	response, err := transport.RoundTrip(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode >= 300 {
		failure := new(predastore.Error)
		if err := xml.NewDecoder(response.Body).Decode(failure); err != nil {
			return fmt.Errorf("%s: %w", response.Status, err)
		}
		return failure
	}
	if plan.Operation == "put" {
		c.IsDegraded = response.Header.Get("X-Spx-Degraded-Write") != ""
		return nil
	}
	return c.verify(response.Body)
}

func connectGoClient() sender {
	config := predastore.ConfigFromEnv()
	// Even so, the client repeats a request once if it takes the node for silent.
	config.Attempts = 1
	config.Trace = func(ctx context.Context, _ nats.Header) { ctx.Value(callKey{}).(*call).attempts.Add(1) }
	store, err := predastore.Connect(context.Background(), config, nats.DontRandomize())
	if err != nil {
		log.Fatal(err)
	}
	return func(ctx context.Context, c *call) error {
		if plan.Operation == "put" {
			output, err := store.PutObject(ctx, &predastore.PutObjectInput{Bucket: bucket, Key: c.Key, Body: c.body()})
			c.IsDegraded = err == nil && output.Header.Get("X-Spx-Degraded-Write") != ""
			return err
		}
		object, err := store.GetObject(ctx, &predastore.GetObjectInput{Bucket: bucket, Key: c.Key, Range: c.span})
		if err != nil {
			return err
		}
		defer object.Body.Close()
		return c.verify(object.Body)
	}
}

func measure(send sender, key string) outcome {
	c := &call{outcome: outcome{Key: key}, content: noise[crc32.ChecksumIEEE([]byte(key))%offsets:][:plan.SizeBytes]}
	if plan.Operation == "range" {
		from := rand.N(plan.SizeBytes/rangeBytes) * rangeBytes
		c.span, c.content = fmt.Sprintf("bytes=%d-%d", from, from+rangeBytes-1), c.content[from:][:rangeBytes]
	}
	ctx, cancel := context.WithTimeout(context.WithValue(context.Background(), callKey{}, c), seconds(plan.TimeoutSeconds))
	defer cancel()
	start := time.Now()
	err := send(ctx, c)
	c.StartMs, c.Ms, c.IsRepeated = start.UnixMilli(), time.Since(start).Seconds()*1000, c.attempts.Load() > 1
	if err != nil {
		c.Error = strings.TrimPrefix(err.Error(), "predastore: ")
		c.IsRefused = errors.Is(err, &predastore.Error{Code: "SlowDown"}) && c.moved.Load() == 0
	}
	return c.outcome
}

func seconds(count float64) time.Duration { return time.Duration(count * float64(time.Second)) }

// offerKeys gives each key to an idle caller, until the count is reached or the input ends.
func offerKeys(keys chan<- string) {
	defer close(keys)
	ended := make(chan struct{})
	go func() {
		if _, err := io.Copy(io.Discard, os.Stdin); err != nil {
			log.Fatal(err)
		}
		close(ended)
	}()
	var ticks <-chan time.Time
	if plan.PerSecond > 0 {
		interval := seconds(1 / plan.PerSecond)
		time.Sleep(rand.N(interval)) // so that several loads do not send at the same moments
		ticks = time.Tick(interval)
	}
	for number := 0; plan.Count == 0 || number < plan.Count; number++ {
		select {
		case keys <- plan.Keys[number%len(plan.Keys)]:
		case <-ended:
			return
		}
		if ticks != nil {
			<-ticks
		}
	}
}

func main() {
	if err := json.NewDecoder(os.Stdin).Decode(&plan); err != nil {
		log.Fatal(err)
	}
	noise = make([]byte, offsets+plan.SizeBytes)
	rand.NewChaCha8([32]byte{}).Read(noise)
	var send sender = sendOverHTTPS
	if plan.Client == "go" {
		send = connectGoClient()
	}
	keys := make(chan string)
	go offerKeys(keys)
	var callers sync.WaitGroup
	for range plan.Callers {
		callers.Go(func() {
			for key := range keys {
				result := measure(send, key)
				if err := json.NewEncoder(os.Stdout).Encode(result); err != nil {
					log.Fatal(err)
				}
				if result.Error != "" {
					time.Sleep(refusalPause/2 + rand.N(refusalPause))
				}
			}
		})
	}
	callers.Wait()
}
