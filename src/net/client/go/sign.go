// Signs a request with AWS Signature Version 4.

package predastore

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
)

// Credentials are an access key, or a session if SessionToken is set.
type Credentials struct{ AccessKeyID, SecretAccessKey, SessionToken string }

// StaticCredentials returns a value for Options.Credentials that always uses one access key.
func StaticCredentials(accessKeyID, secretAccessKey string) func(context.Context) (Credentials, error) {
	return func(context.Context) (Credentials, error) {
		return Credentials{AccessKeyID: accessKeyID, SecretAccessKey: secretAccessKey}, nil
	}
}

// sign covers the payload and every header. subject is the canonical subject of the operation.
func sign(msg *nats.Msg, subject string, credentials Credentials, region string) {
	now := time.Now().UTC().Format("20060102T150405Z")
	payloadHash := fmt.Sprintf("%x", sha256.Sum256(msg.Data))
	msg.Header.Set("X-Amz-Date", now)
	msg.Header.Set("X-Amz-Content-Sha256", payloadHash)
	setIfGiven(msg.Header, "X-Amz-Security-Token", credentials.SessionToken)

	values := map[string]string{"host": "predastore"}
	for name := range msg.Header {
		values[strings.ToLower(name)] = strings.Join(strings.Fields(msg.Header.Get(name)), " ")
	}
	names := slices.Sorted(maps.Keys(values))
	canonical := []byte("POST\n/" + subject + "\n\n")
	for _, name := range names {
		canonical = append(canonical, name+":"+values[name]+"\n"...)
	}
	signedNames := strings.Join(names, ";")
	canonical = append(canonical, "\n"+signedNames+"\n"+payloadHash...)

	scope := []string{now[:8], region, "s3", "aws4_request"}
	scopeText := strings.Join(scope, "/")
	toSign := fmt.Sprintf("AWS4-HMAC-SHA256\n%s\n%s\n%x", now, scopeText, sha256.Sum256(canonical))
	signature := []byte("AWS4" + credentials.SecretAccessKey)
	for _, text := range append(scope, toSign) {
		mac := hmac.New(sha256.New, signature)
		mac.Write([]byte(text))
		signature = mac.Sum(nil)
	}
	format := "AWS4-HMAC-SHA256 Credential=%s/%s, SignedHeaders=%s, Signature=%x"
	msg.Header.Set("Authorization", fmt.Sprintf(format, credentials.AccessKeyID, scopeText, signedNames, signature))
}
