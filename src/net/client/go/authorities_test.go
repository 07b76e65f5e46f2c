// These tests need no cluster.

package predastore

import (
	"crypto/ed25519"
	"crypto/x509"
	"encoding/pem"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func newAuthority(t *testing.T) string {
	public, private, err := ed25519.GenerateKey(nil)
	must(t, err)
	template := &x509.Certificate{IsCA: true, BasicConstraintsValid: true}
	bytes, err := x509.CreateCertificate(strings.NewReader(strings.Repeat("serial", 10)), template, template, public, private)
	must(t, err)
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: bytes}))
}

func writeFile(t *testing.T, text string) string {
	path := filepath.Join(t.TempDir(), "file")
	must(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

func TestConnectRefusesACAFileWithADamagedPart(t *testing.T) {
	good, other := newAuthority(t), newAuthority(t)
	lines := strings.SplitAfter(other, "\n")
	for text, words := range map[string]string{
		"": "is not a certificate in PEM format",
		lines[0] + strings.Join(lines[2:], "") + good:          "a damaged certificate",
		good + strings.Replace(other, "\n", "\n!", 1):          "a damaged certificate in line",
		strings.Join(lines[1:], "") + good:                     "missing or damaged in line 1",
		strings.Join(lines[:2], "") + good:                     "missing or damaged in line 1",
		good + strings.Join(lines[:2], ""):                     "missing or damaged",
		good + " " + other:                                     "missing or damaged",
		strings.TrimSpace(other) + good + good:                 "a damaged certificate in line 1",
		good + strings.ReplaceAll(other, "CERTIFICATE", "CRL"): "a block of the type CRL",
	} {
		_, err := Connect(t.Context(), Config{URL: "unused", KeyFile: writeFile(t, ""), CAFile: writeFile(t, text)})
		if message := expectCode(t, err, "ValidationError").Message; !strings.Contains(message, words) {
			t.Errorf("got %q, want %q", message, words)
		}
	}
}

func TestACAFileMayHaveCommentsAndKeys(t *testing.T) {
	first, second := newAuthority(t), newAuthority(t)
	want := x509.NewCertPool()
	want.AppendCertsFromPEM([]byte(first + second))
	key := string(pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: make([]byte, 99)}))
	pool, problem := parseAuthorities("\ufeff" + first + "# The next one\n" + key + strings.ReplaceAll(second, "\n", "\r\n"))
	expectEqual(t, problem, "")
	expectEqual(t, pool.Equal(want), true)
}
