// Sends the requests of a load with the Go client. It reads one line of JSON for each request, runs them
// concurrently, and prints one line for each answer (nats-route.ts). It ends with its input.
package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"io"
	"log"
	"os"
	"sync"

	"predastore"
)

type request struct {
	ID                 int
	Bucket, Key, Range string
	PutBytes           *int
}

type answer struct {
	ID        int    `json:"id"`
	Status    int    `json:"status"`
	BodyBytes int64  `json:"bodyBytes"`
	ErrorText string `json:"errorText"`
}

func send(client *predastore.Client, r request, noise []byte) (int64, error) {
	ctx := context.Background()
	if r.PutBytes != nil {
		body := bytes.NewReader(noise[:*r.PutBytes])
		_, err := client.PutObject(ctx, &predastore.PutObjectInput{Bucket: r.Bucket, Key: r.Key, Body: body})
		return 0, err
	}
	output, err := client.GetObject(ctx, &predastore.GetObjectInput{Bucket: r.Bucket, Key: r.Key, Range: r.Range})
	if err != nil {
		return 0, err
	}
	defer output.Body.Close()
	return io.Copy(io.Discard, output.Body)
}

func answerOf(id int, bodyBytes int64, err error) answer {
	if err == nil {
		return answer{ID: id, Status: 200, BodyBytes: bodyBytes}
	}
	var failure *predastore.Error
	if !errors.As(err, &failure) {
		log.Fatal(err)
	}
	return answer{ID: id, Status: failure.StatusCode, BodyBytes: bodyBytes, ErrorText: "<Code>" + failure.Code + "</Code>"}
}

func main() {
	client, err := predastore.Connect(context.Background(), predastore.ConfigFromEnv())
	if err != nil {
		log.Fatal(err)
	}
	var noise []byte
	var printing sync.Mutex
	input, output := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	for input.More() {
		var r request
		if err := input.Decode(&r); err != nil {
			log.Fatal(err)
		}
		if r.PutBytes != nil && *r.PutBytes > len(noise) {
			noise = make([]byte, *r.PutBytes)
			rand.Read(noise)
		}
		go func(noise []byte) {
			bodyBytes, err := send(client, r, noise)
			printing.Lock()
			defer printing.Unlock()
			if err := output.Encode(answerOf(r.ID, bodyBytes, err)); err != nil {
				log.Fatal(err)
			}
		}(noise)
	}
}
