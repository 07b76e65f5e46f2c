// Makes one call with the Go client for each line of its input, such as "PutObject KEY", and prints "ok" or
// the error. Its arguments are the URLs of NATS, and a key file if the client is to own its connection.
package main

import (
	"context"
	"fmt"
	"log"
	"os"

	"github.com/nats-io/nats.go"
	"predastore"
)

func connect(ctx context.Context) (*predastore.Client, error) {
	if len(os.Args) > 2 {
		return predastore.Connect(ctx, predastore.Config{URL: os.Args[1], KeyFile: os.Args[2]})
	}
	conn, err := nats.Connect(os.Args[1], nats.Timeout(nats.DefaultDrainTimeout))
	if err != nil {
		return nil, err
	}
	return predastore.New(ctx, conn, predastore.Options{})
}

func main() {
	ctx := context.Background()
	store, err := connect(ctx)
	if err != nil {
		log.Fatal(err)
	}
	for {
		var operation, key string
		if _, err = fmt.Scanln(&operation, &key); err != nil {
			return
		}
		if operation == "PutObject" {
			_, err = store.PutObject(ctx, &predastore.PutObjectInput{Bucket: "photos", Key: key})
		} else {
			err = store.Call(ctx, operation, map[string]string{"Bucket": "photos", "Key": key}, nil)
		}
		if err != nil {
			fmt.Println(err)
		} else {
			fmt.Println("ok")
		}
	}
}
