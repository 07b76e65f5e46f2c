// Stores, reads and lists an object with the Go client.
// docs/guide/nats-clients.md says how to run it.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"strings"

	predastore "predastore.example/predastore/src/net/client/go"
)

const bucket, key = "examples", "go/hello.txt"

func main() {
	if err := run(context.Background()); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context) error {
	// ConfigFromEnv reads the variables that `predastore client-key` prints.
	store, err := predastore.Connect(ctx, predastore.ConfigFromEnv())
	if err != nil {
		return err
	}
	defer store.Close()
	if err := store.EnsureBucket(ctx, bucket); err != nil {
		return err
	}

	// The body may be any io.Reader, such as a file.
	stored, err := store.PutObject(ctx, &predastore.PutObjectInput{
		Bucket: bucket, Key: key, Body: strings.NewReader("hello"), ContentType: "text/plain",
	})
	if err != nil {
		return err
	}
	fmt.Println("stored", key, "with the ETag", stored.ETag)

	object, err := store.GetObject(ctx, &predastore.GetObjectInput{Bucket: bucket, Key: key})
	if err != nil {
		return err
	}
	defer object.Body.Close()
	body, err := io.ReadAll(object.Body)
	if err != nil {
		return err
	}
	fmt.Println("read", string(body))

	// List fetches one page after the other.
	for entry, err := range store.List(ctx, &predastore.ListObjectsV2Input{Bucket: bucket, Prefix: "go/"}) {
		if err != nil {
			return err
		}
		fmt.Println("listed", entry.Key, "with", entry.Size, "bytes")
	}

	_, err = store.HeadObject(ctx, &predastore.HeadObjectInput{Bucket: bucket, Key: "missing"})
	if !errors.Is(err, predastore.ErrNoSuchKey) {
		return err
	}
	fmt.Println("a missing object gives NoSuchKey")
	return nil
}
