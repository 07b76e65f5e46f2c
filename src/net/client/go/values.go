// Builds the values of input fields that S3 encodes as text or as a list. A function that gets a wrong
// argument returns a value that every call refuses with ValidationError.

package predastore

import (
	"maps"
	"net/url"
	"slices"
	"strings"
)

// refusedPrefix precedes the reason in a refused value. It is not UTF-8, so no valid input has it.
const refusedPrefix = "\xffrefused:"

// CopySource returns the CopySource of CopyObject and UploadPartCopy.
func CopySource(bucket, key string) string {
	// The node would take a part of the key for the bucket, or the reverse.
	if bucket == "" || strings.Contains(bucket, "/") {
		return refusedPrefix + " has a bucket that is empty or has a slash"
	}
	return escape(bucket) + "/" + escape(key)
}

// CopySourceVersion returns the CopySource for one version of an object.
func CopySourceVersion(bucket, key, versionID string) string {
	source := CopySource(bucket, key)
	if strings.HasPrefix(source, refusedPrefix) {
		return source
	}
	if versionID == "" {
		return refusedPrefix + " has an empty version id"
	}
	return source + "?versionId=" + escape(versionID)
}

// Tags has the values of tags by their names.
type Tags map[string]string

// TagsOf reads the TagSet of a result.
func TagsOf(set []Tag) Tags {
	tags := make(Tags, len(set))
	for _, tag := range set {
		tags[tag.Key] = tag.Value
	}
	return tags
}

// TagSet returns the TagSet of PutObjectTagging and PutBucketTagging.
func (t Tags) TagSet() []Tag {
	set := make([]Tag, 0, len(t))
	// A repetition with an idempotency key must have the same order.
	for _, name := range slices.Sorted(maps.Keys(t)) {
		set = append(set, Tag{Key: name, Value: t[name]})
	}
	return set
}

// Tagging returns the Tagging of PutObject, CopyObject and CreateMultipartUpload.
func (t Tags) Tagging() string {
	var pairs []string
	for _, tag := range t.TagSet() {
		pairs = append(pairs, escape(tag.Key)+"="+escape(tag.Value))
	}
	return strings.Join(pairs, "&")
}

// escape writes no plus, which means a space only in some places.
func escape(text string) string { return strings.ReplaceAll(url.QueryEscape(text), "+", "%20") }
