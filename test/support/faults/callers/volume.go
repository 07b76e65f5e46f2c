// Uses the Go client as a Viperblock volume does, with the default options, until its input ends: parallel
// PUTs of 4 MiB that overwrite a few keys, and small range reads. It prints one line of JSON for each call.
//
// Usage: volume embedded|shared BUCKET. The variables of `predastore client-key` name the servers.
package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"predastore"
)

const (
	chunkBytes = 4 << 20
	blockBytes = 4096
	writers    = 2
	writePause = time.Second
	readPause  = 100 * time.Millisecond
)

type call struct {
	Kind      string `json:"kind"`
	Ms        int64  `json:"ms"`
	Key       string `json:"key"`
	VersionID string `json:"versionId,omitempty"`
	Error     string `json:"error,omitempty"`
}

func connect(ctx context.Context, way string) (*predastore.Client, error) {
	config := predastore.ConfigFromEnv()
	if way == "embedded" {
		// The first server is the one that falls silent.
		return predastore.Connect(ctx, config, nats.DontRandomize())
	}
	conn, err := nats.Connect(config.URL)
	if err != nil {
		return nil, err
	}
	return predastore.New(ctx, conn, config.Options)
}

func main() {
	ctx := context.Background()
	way, bucket := os.Args[1], os.Args[2]
	store, err := connect(ctx, way)
	if err != nil {
		log.Fatal(err)
	}
	put := func(key string, chunk []byte) (string, error) {
		rand.Read(chunk[:blockBytes])
		output, err := store.PutObject(ctx, &predastore.PutObjectInput{Bucket: bucket, Key: key, Body: bytes.NewReader(chunk)})
		if err != nil {
			return "", err
		}
		return output.VersionId, nil
	}
	base, baseKey := make([]byte, chunkBytes), "go-"+way+"/base"
	rand.Read(base)
	if _, err := put(baseKey, base); err != nil {
		log.Fatal(err)
	}
	read := func(round int) error {
		from := round * 37 * blockBytes % chunkBytes
		span := fmt.Sprintf("bytes=%d-%d", from, from+blockBytes-1)
		object, err := store.GetObject(ctx, &predastore.GetObjectInput{Bucket: bucket, Key: baseKey, Range: span})
		if err != nil {
			return err
		}
		defer object.Body.Close()
		block, err := io.ReadAll(object.Body)
		if err == nil && !bytes.Equal(block, base[from:from+blockBytes]) {
			return errors.New("wrong bytes")
		}
		return err
	}

	running, stop := context.WithCancel(ctx)
	var group sync.WaitGroup
	var printing sync.Mutex
	repeat := func(kind, key string, pause time.Duration, run func(round int) (string, error)) {
		group.Go(func() {
			for round := 0; running.Err() == nil; round++ {
				began := time.Now()
				version, err := run(round)
				done := call{Kind: kind, Ms: time.Since(began).Milliseconds(), Key: key, VersionID: version}
				if err != nil {
					done.Error = err.Error()
				}
				printing.Lock()
				err = json.NewEncoder(os.Stdout).Encode(done)
				printing.Unlock()
				if err != nil {
					log.Fatal(err)
				}
				time.Sleep(pause)
			}
		})
	}
	repeat("read", baseKey, readPause, func(round int) (string, error) { return "", read(round) })
	for writer := range writers {
		key, chunk := fmt.Sprintf("go-%s/chunk-%d", way, writer), bytes.Clone(base)
		repeat("write", key, writePause, func(int) (string, error) { return put(key, chunk) })
	}
	if _, err := io.Copy(io.Discard, os.Stdin); err != nil {
		log.Fatal(err)
	}
	stop()
	group.Wait()
}
