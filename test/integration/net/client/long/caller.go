// Makes one call with the Go client for each line of its input, such as "PutObject KEY", and prints "ok" or
// the error. Its argument is the URL of a NATS server.
package main

import (
	"context"
	"fmt"
	"log"
	"os"

	"github.com/nats-io/nats.go"
	"predastore"
)

func main() {
	ctx := context.Background()
	conn, err := nats.Connect(os.Args[1], nats.Timeout(nats.DefaultDrainTimeout))
	if err != nil {
		log.Fatal(err)
	}
	store, err := predastore.New(ctx, conn, predastore.Options{})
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
