// Uses one address as a Viperblock volume does, with the AWS SDK and Viperblock's settings for it, until its
// input ends: 16 readers of ranges from 4 KiB to 1 MiB, and 4 writers of chunks of 4 MiB. It prints "served" when
// each of them has made a call, and at the end one line of JSON.
//
// Usage: guest ENDPOINT BUCKET CA_FILE. The usual AWS_ variables give the key and the region.
package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
)

const (
	chunkBytes = 4 << 20
	readers    = 16
	writers    = 4
	readPause  = 100 * time.Millisecond
	writePause = time.Second
)

// The readers share these sizes in turn.
var readSizes = []int{4 << 10, 128 << 10, 1 << 20}

var errCut = errors.New("the body was cut off")

type report struct {
	Calls     int      `json:"calls"`
	LongestMs int64    `json:"longestMs"`
	Failures  []string `json:"failures"`
	// The size of each read whose body broke off. These are not among the failures.
	CutBytes []int `json:"cutBytes"`
}

// The SDK's own defaults stay: three attempts, and a random pause of up to 2 and 4 seconds between them.
func newClient(endpoint, caFile string) *s3.Client {
	authority, err := os.ReadFile(caFile)
	if err != nil {
		log.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(authority)
	transport := &http.Transport{
		TLSClientConfig:       &tls.Config{RootCAs: roots, ClientSessionCache: tls.NewLRUClientSessionCache(0)},
		MaxIdleConnsPerHost:   200,
		IdleConnTimeout:       120 * time.Second,
		TLSHandshakeTimeout:   10 * time.Second,
		ResponseHeaderTimeout: 60 * time.Second,
	}
	key := aws.Credentials{AccessKeyID: os.Getenv("AWS_ACCESS_KEY_ID"), SecretAccessKey: os.Getenv("AWS_SECRET_ACCESS_KEY")}
	return s3.New(s3.Options{
		BaseEndpoint:                 &endpoint,
		UsePathStyle:                 true,
		ContinueHeaderThresholdBytes: -1,
		Region:                       os.Getenv("AWS_REGION"),
		HTTPClient:                   &http.Client{Transport: transport, Timeout: 120 * time.Second},
		Credentials:                  aws.CredentialsProviderFunc(func(context.Context) (aws.Credentials, error) { return key, nil }),
	})
}

func main() {
	ctx := context.Background()
	client, bucket := newClient(os.Args[1], os.Args[3]), &os.Args[2]
	chunk := make([]byte, chunkBytes)
	rand.Read(chunk)
	put := func(key string) error {
		_, err := client.PutObject(ctx, &s3.PutObjectInput{Bucket: bucket, Key: &key, Body: bytes.NewReader(chunk)})
		return err
	}
	if err := put("base"); err != nil {
		log.Fatal(err)
	}
	// Like Viperblock, it does not repeat a read whose body is cut off.
	read := func(block, blockBytes int) error {
		from := block * blockBytes % chunkBytes
		span := fmt.Sprintf("bytes=%d-%d", from, from+blockBytes-1)
		object, err := client.GetObject(ctx, &s3.GetObjectInput{Bucket: bucket, Key: aws.String("base"), Range: &span})
		if err != nil {
			return err
		}
		defer object.Body.Close()
		found, err := io.ReadAll(object.Body)
		if err != nil {
			return errCut
		}
		if !bytes.Equal(found, chunk[from:from+blockBytes]) {
			return errors.New("wrong bytes")
		}
		return nil
	}

	running, stop := context.WithCancel(ctx)
	var ended, served sync.WaitGroup
	var counting sync.Mutex
	result := report{Failures: []string{}, CutBytes: []int{}}
	repeat := func(pause time.Duration, size int, call func(round int) error) {
		served.Add(1)
		noteServed := sync.OnceFunc(served.Done)
		ended.Go(func() {
			for round := 0; running.Err() == nil; round++ {
				began := time.Now()
				err := call(round)
				counting.Lock()
				result.Calls++
				result.LongestMs = max(result.LongestMs, time.Since(began).Milliseconds())
				if errors.Is(err, errCut) {
					result.CutBytes = append(result.CutBytes, size)
				} else if err != nil {
					result.Failures = append(result.Failures, err.Error())
				}
				counting.Unlock()
				noteServed()
				time.Sleep(pause)
			}
		})
	}
	for reader := range readers {
		size := readSizes[reader%len(readSizes)]
		repeat(readPause, size, func(round int) error { return read(round*readers+reader, size) })
	}
	for writer := range writers {
		repeat(writePause, chunkBytes, func(int) error { return put(fmt.Sprintf("chunk-%d", writer)) })
	}
	served.Wait()
	fmt.Println("served")
	if _, err := io.Copy(io.Discard, os.Stdin); err != nil {
		log.Fatal(err)
	}
	stop()
	ended.Wait()
	if err := json.NewEncoder(os.Stdout).Encode(result); err != nil {
		log.Fatal(err)
	}
}
