// Sends one NodeStatus probe with quic-go, configured like Spinifex's caller: FIPS 140-3 mode, TLS 1.3, the
// same key exchange groups, and 2 seconds for everything. `make test-tools` builds it.
//
// Usage: node-status-client HOST:PORT CA_FILE
//
// It prints the node's answer and the facts of the handshake as JSON.

//go:debug fips140=on
package main

import (
	"context"
	"crypto/fips140"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/quic-go/quic-go"
)

// The fields have types, so that an answer with a number in place of a string fails to decode.
type answer struct {
	Node       string `json:"node_id"`
	State      string `json:"state"`
	Leader     string `json:"leader"`
	LeaderAddr string `json:"leader_addr"`
	Term       string `json:"term"`
	Committed  string `json:"commit_index"`
	Applied    string `json:"applied_index"`
	IsLeader   bool   `json:"is_leader"`
}

func probe(address, caFile string) error {
	pem, err := os.ReadFile(caFile)
	if err != nil {
		return err
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(pem) {
		return errors.New("the CA file has no certificate")
	}
	deadline := time.Now().Add(2 * time.Second)
	ctx, cancel := context.WithDeadline(context.Background(), deadline)
	defer cancel()
	connection, err := quic.DialAddr(ctx, address, &tls.Config{
		RootCAs:          roots,
		MinVersion:       tls.VersionTLS13,
		NextProtos:       []string{"mulga-repl-v1"},
		CurvePreferences: []tls.CurveID{tls.X25519MLKEM768, tls.SecP384r1MLKEM1024, tls.X25519, tls.CurveP384},
	}, nil)
	if err != nil {
		return err
	}
	defer connection.CloseWithError(0, "")
	stream, err := connection.OpenStreamSync(ctx)
	if err != nil {
		return err
	}
	_, err = stream.Write([]byte("\x00\x00\x10\x05\x00\x00\x00\x02{}"))
	// Close fails if the node has already answered and stopped reading. Any other fault fails the read below.
	_ = stream.Close()
	if err = errors.Join(err, stream.SetDeadline(deadline)); err != nil {
		return err
	}
	var status answer
	if err = json.NewDecoder(stream).Decode(&status); err != nil {
		return err
	}
	handshake := connection.ConnectionState().TLS
	return json.NewEncoder(os.Stdout).Encode(map[string]any{
		"status":     status,
		"fips":       fips140.Enabled(),
		"group":      handshake.CurveID.String(),
		"helloRetry": handshake.HelloRetryRequest,
	})
}

func main() {
	if len(os.Args) != 3 {
		fmt.Fprintln(os.Stderr, "usage: node-status-client HOST:PORT CA_FILE")
		os.Exit(2)
	}
	if err := probe(os.Args[1], os.Args[2]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}
