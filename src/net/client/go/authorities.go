// Reads the file of CA certificates, and accounts for each part of it. crypto/x509 skips whatever it cannot
// read, so a file with a small mistake would lose a certificate without an error.
//
// Text between the blocks is a comment, unless it looks like a part of a block. Keys and parameters may stand
// beside the certificates. src/base/platform/pem.ts has the same rules for the TypeScript client.

package predastore

import (
	"cmp"
	"crypto/x509"
	"encoding/base64"
	"fmt"
	"os"
	"regexp"
	"strings"

	"github.com/nats-io/nats.go"
)

var (
	blockBegin   = regexp.MustCompile(`^-----BEGIN ([A-Z0-9 ]{1,64})-----$`)
	blockRemnant = regexp.MustCompile(`[-–—] ?(BEGIN|END) [A-Z]|(BEGIN|END) CERTIFICATE|^[ \t]*[A-Za-z0-9+/]{64,}=*$`)
)

const damagedBlock = "a block whose BEGIN or END line is missing or damaged"

// trustFile fails unless every part of the file can be used. Each reconnection reads the file again, because
// CAs are renewed, and then uses the certificates that are intact.
func trustFile(path string) (nats.Option, *Error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, local("ValidationError", "the CA file cannot be read", err)
	}
	if _, problem := parseAuthorities(string(text)); problem != "" {
		return nil, invalid(path + " " + problem)
	}
	return nats.ClientTLSConfig(nil, func() (*x509.CertPool, error) {
		text, err := os.ReadFile(path)
		pool, _ := parseAuthorities(string(text))
		return pool, err
	}), nil
}

// parseAuthorities returns the intact certificates, and the first problem in words that follow the file's name.
func parseAuthorities(text string) (pool *x509.CertPool, problem string) {
	pool = x509.NewCertPool()
	note := func(line int, words string) {
		if words != "" {
			problem = cmp.Or(problem, fmt.Sprintf("has %s in line %d", words, line))
		}
	}
	var label string // of the open block
	var body []string
	var first int
	for index, line := range strings.Split(strings.TrimPrefix(text, "\ufeff"), "\n") {
		line = strings.TrimRight(line, " \t\r")
		switch begin := blockBegin.FindStringSubmatch(line); {
		case begin != nil:
			if label != "" {
				note(first, damagedBlock)
			}
			label, body, first = begin[1], nil, index+1
		case label == "":
			if blockRemnant.MatchString(line) {
				note(index+1, damagedBlock)
			}
		case line == "-----END "+label+"-----":
			note(first, addBlock(pool, label, body))
			label = ""
		default:
			body = append(body, strings.Fields(line)...)
		}
	}
	if label != "" {
		note(first, damagedBlock)
	}
	if pool.Equal(x509.NewCertPool()) {
		problem = cmp.Or(problem, "is not a certificate in PEM format")
	}
	return pool, problem
}

// addBlock returns what is wrong with the block, or "".
func addBlock(pool *x509.CertPool, label string, body []string) string {
	if strings.HasSuffix(label, "PRIVATE KEY") || strings.HasSuffix(label, " PARAMETERS") {
		return ""
	}
	if label != "CERTIFICATE" && label != "X509 CERTIFICATE" {
		return "a block of the type " + label + ", which is no plain certificate,"
	}
	bytes, err := base64.StdEncoding.DecodeString(strings.Join(body, ""))
	if err != nil {
		return "a damaged certificate"
	}
	certificate, err := x509.ParseCertificate(bytes)
	if err != nil {
		return "a damaged certificate (" + err.Error() + ")"
	}
	pool.AddCert(certificate)
	return ""
}
