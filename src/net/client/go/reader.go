// Reads one version of an object at any offset.
//
// Invariant: all bytes are of the version that Open has found. A read fails if that version is gone.

package predastore

import (
	"context"
	"io"
	"sync"
)

// ObjectReader is an io.ReadSeekCloser and an io.ReaderAt, as archive/zip and http.ServeContent need.
// It is safe for concurrent use.
type ObjectReader struct {
	// Info describes the object.
	Info HeadObjectOutput

	// pinned makes no request itself. It has the version, and the context of all reads.
	pinned *download
	size   int64

	mutex    sync.Mutex
	position int64
	stream   *download // from the position to the end, or nil
}

// Open finds an object, which can then be read until Close or until ctx ends. The conditions of the input
// apply only now. If the object is replaced later, the reader continues with its version, or fails with
// ErrPreconditionFailed if the bucket has not kept that.
func (c *Client) Open(ctx context.Context, input *GetObjectInput) (*ObjectReader, error) {
	object := valueOf(input)
	if object.Range != "" || object.PartNumber != 0 {
		return nil, invalid("Open takes no Range or PartNumber: use Seek, ReadAt or io.NewSectionReader")
	}
	info, err := c.HeadObject(ctx, &object)
	if err != nil {
		return nil, err
	}
	pinned := c.newDownload(ctx, object)
	pinned.etag, pinned.version = info.ETag, info.VersionId
	return &ObjectReader{Info: *info, pinned: pinned, size: info.ContentLength}, nil
}

// Size returns the length of the object.
func (r *ObjectReader) Size() int64 { return r.size }

// ReadAt makes one request, and verifies its bytes. It does not move the position.
func (r *ObjectReader) ReadAt(p []byte, offset int64) (int, error) {
	if offset < 0 {
		return 0, invalid("the offset is negative")
	}
	length := min(int64(len(p)), max(0, r.size-offset))
	body, err := r.open(offset, length)
	if err != nil {
		return 0, err
	}
	defer body.cancel()
	if _, err := io.ReadFull(body, p[:length]); err != nil {
		return 0, err // the bytes so far are not verified
	}
	if length < int64(len(p)) {
		return int(length), io.EOF
	}
	return len(p), nil
}

// Read downloads from the position to the end in one request. Like the Body of GetObject, it verifies the
// bytes before it returns the last ones. After an error, it fails until the next Seek.
func (r *ObjectReader) Read(p []byte) (int, error) {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	if r.pinned.ctx.Err() != nil {
		return 0, canceled(r.pinned.ctx)
	}
	if r.stream == nil {
		stream, err := r.open(r.position, max(0, r.size-r.position))
		if err != nil {
			return 0, err
		}
		r.stream = stream
	}
	n, err := r.stream.Read(p)
	r.position += int64(n)
	return n, err
}

// Seek sets the position of the next Read, and makes no request.
func (r *ObjectReader) Seek(offset int64, whence int) (int64, error) {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	base, isKnown := map[int]int64{io.SeekStart: 0, io.SeekCurrent: r.position, io.SeekEnd: r.size}[whence]
	position := base + offset
	if !isKnown || position < 0 {
		return 0, invalid("Seek needs a whence of the package io, and a position that is not negative")
	}
	if r.stream != nil && (position != r.position || r.stream.err != nil) {
		r.stream.cancel()
		r.stream = nil
	}
	r.position = position
	return position, nil
}

// Close ends all reads, also those in progress.
func (r *ObjectReader) Close() error { return r.pinned.Close() }

// open makes no request for an empty range.
func (r *ObjectReader) open(offset, length int64) (*download, *Error) {
	if r.pinned.ctx.Err() != nil {
		return nil, canceled(r.pinned.ctx)
	}
	body := r.pinned.another(offset, length)
	if length == 0 {
		return body, nil
	}
	if err := body.fetchRest(); err != nil {
		body.cancel()
		return nil, err
	}
	body.verifyTransfer()
	return body, nil
}
