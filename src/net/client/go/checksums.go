// Computes the checksums of S3 that Go's standard library has.

package predastore

import (
	"crypto/md5"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/base64"
	"hash"
	"hash/crc32"
	"hash/crc64"
	"sync"
)

var nvmeTable = sync.OnceValue(func() *crc64.Table { return crc64.MakeTable(0x9a6c9329ac4bc9b5) })

// newDigest takes the name of an algorithm in lower case. It returns nil if this program lacks it.
func newDigest(algorithm string) hash.Hash {
	var digest hash.Hash
	switch algorithm {
	case "crc32":
		digest = crc32.NewIEEE()
	case "crc32c":
		digest = crc32.New(crc32.MakeTable(crc32.Castagnoli))
	case "crc64nvme":
		digest = crc64.New(nvmeTable())
	case "md5":
		digest = md5.New()
	case "sha1":
		digest = sha1.New()
	case "sha256":
		digest = sha256.New()
	case "sha512":
		digest = sha512.New()
	default:
		return nil
	}
	if _, err := digest.Write(nil); err != nil {
		return nil // GODEBUG=fips140=only forbids MD5 and SHA-1
	}
	return digest
}

func digestText(digest hash.Hash) string { return base64.StdEncoding.EncodeToString(digest.Sum(nil)) }

// claim is a checksum in base64.
type claim struct{ Algorithm, Digest string }

// claimsOf returns the checksums that the caller expects of the body.
func claimsOf(in *PutObjectInput) (given []claim) {
	for _, each := range [...]claim{
		{"crc32", in.ChecksumCRC32}, {"crc32c", in.ChecksumCRC32C}, {"crc64nvme", in.ChecksumCRC64NVME},
		{"md5", in.ChecksumMD5}, {"sha1", in.ChecksumSHA1}, {"sha256", in.ChecksumSHA256}, {"sha512", in.ChecksumSHA512},
		{"xxhash64", in.ChecksumXXHASH64}, {"xxhash3", in.ChecksumXXHASH3}, {"xxhash128", in.ChecksumXXHASH128},
	} {
		if each.Digest != "" {
			given = append(given, each)
		}
	}
	return given
}
