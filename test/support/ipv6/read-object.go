// Logs in with an access key, names its address in each request, and prints the object photos/cat.
package main

import (
	"context"
	"io"
	"log"
	"os"

	"github.com/nats-io/nats.go"
	"predastore"
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func main() {
	ctx, id := context.Background(), os.Getenv("AWS_ACCESS_KEY_ID")
	conn, err := nats.Connect(os.Getenv("NATS_URL"), nats.UserInfo(id, os.Getenv("AWS_SECRET_ACCESS_KEY")),
		nats.CustomInboxPrefix("s3.inbox."+id), nats.RootCAs(os.Getenv("NATS_CA")), predastore.Failover())
	check(err)
	store, err := predastore.New(ctx, conn, predastore.Options{SendAddress: true})
	check(err)
	object, err := store.GetObject(ctx, &predastore.GetObjectInput{Bucket: "photos", Key: "cat"})
	check(err)
	_, err = io.Copy(os.Stdout, object.Body)
	check(err)
}
