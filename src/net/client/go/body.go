// Turns the caller's reader into a body that can be sent again.
//
// Invariants:
//  1. A body is complete only if its reader ended with io.EOF or reached the end that Seek found.
//  2. At most one part is in memory.

package predastore

import (
	"context"
	"fmt"
	"io"
	"os"
)

const maxObjectBytes = 5 << 40

// readBody returns the whole body if it can seek or is smaller than a part. Otherwise it returns a
// partReader that has read the first part.
func (c *Client) readBody(ctx context.Context, reader io.Reader, contentLength int64) (source, *partReader, *Error) {
	body, err := measure(reader)
	if err != nil {
		return source{}, nil, err
	}
	// Small bodies are read to their end, because files such as those in /proc misreport their size.
	if body.length <= maxInlineBytes {
		expected := min(max(body.length, contentLength, 511), maxObjectBytes)
		parts := &partReader{reader: reader, size: max(c.options.PartSize, expected/maxParts+1), contentLength: contentLength}
		parts.buffer = make([]byte, 0, min(expected+1, parts.size))
		if err := parts.fill(ctx); err != nil || !parts.hasEnded {
			return source{}, parts, err
		}
		body = source{data: parts.buffer, length: parts.total}
	}
	return body, nil, checkLength(contentLength, body.length)
}

// measure returns the rest of a reader as a source, which is empty if the reader cannot seek.
func measure(reader io.Reader) (source, *Error) {
	seeker, ok := reader.(io.ReadSeeker)
	if !ok {
		return source{}, nil
	}
	start, err := seeker.Seek(0, io.SeekCurrent)
	if err != nil {
		return source{}, nil // a pipe
	}
	end, err := seeker.Seek(0, io.SeekEnd)
	if err != nil {
		return source{}, nil // a file without a known end
	}
	body := source{reader: seeker, start: start, length: end - start}
	_, failure := body.open()
	return body, failure
}

func checkLength(contentLength, length int64) *Error {
	if contentLength <= 0 || contentLength == length {
		return nil
	}
	return local("IncompleteBody", fmt.Sprintf("ContentLength is %d, but the body has %d bytes", contentLength, length), nil)
}

// partReader reads a body in parts of one size, into a buffer that grows to that size.
type partReader struct {
	reader   io.Reader
	size     int64
	buffer   []byte
	hasEnded bool
	// total counts the bytes of all parts so far. It must reach contentLength, if that is positive.
	total, contentLength int64
}

// fill reads the next part. After an error the partReader must not be used.
func (p *partReader) fill(ctx context.Context) *Error {
	p.buffer, p.hasEnded = p.buffer[:0], p.reader == nil
	done := make(chan error, 1)
	go func() { done <- p.read(ctx) }()
	select {
	case err := <-done:
		if ctx.Err() == nil && err != nil {
			return readError(err)
		}
	case <-ctx.Done():
	}
	if ctx.Err() != nil {
		return canceled(ctx)
	}
	switch p.total += int64(len(p.buffer)); {
	case p.hasEnded:
		return checkLength(p.contentLength, p.total)
	case p.contentLength > 0 && p.total > p.contentLength:
		return local("IncompleteBody", fmt.Sprintf("ContentLength is %d, but the body is longer", p.contentLength), nil)
	case p.total > maxObjectBytes:
		return local("EntityTooLarge", "the body exceeds 5 TiB", nil)
	}
	return nil
}

// read does not use io.ReadFull, whose io.ErrUnexpectedEOF is also the error of a truncated source.
func (p *partReader) read(ctx context.Context) error {
	for !p.hasEnded && int64(len(p.buffer)) < p.size && ctx.Err() == nil {
		if len(p.buffer) == cap(p.buffer) {
			p.buffer = append(make([]byte, 0, min(8*int64(cap(p.buffer)), p.size)), p.buffer...)
		}
		n, err := p.reader.Read(p.buffer[len(p.buffer):cap(p.buffer)])
		p.buffer = p.buffer[:len(p.buffer)+n]
		if p.hasEnded = err == io.EOF; err != nil && !p.hasEnded {
			return err
		}
	}
	return nil
}

// spool copies the current part and all others to a temporary file, which release deletes.
func (p *partReader) spool(ctx context.Context) (body source, release func(), failure *Error) {
	cannotWrite := func(err error) *Error {
		return local("ReadError", "this body needs a temporary file; set TMPDIR, or pass a Body that can seek", err)
	}
	file, err := os.CreateTemp("", "predastore-")
	if err != nil {
		return source{}, nil, cannotWrite(err)
	}
	// Without its name, the file does not outlive a crash. Windows deletes only closed files.
	hasName := os.Remove(file.Name()) != nil
	release = func() {
		_ = file.Close() // its content is no longer needed
		if hasName {
			_ = os.Remove(file.Name()) // the upload does not depend on it
		}
	}
	for failure == nil {
		if _, err := file.Write(p.buffer); err != nil {
			failure = cannotWrite(err)
		} else if p.hasEnded {
			return source{reader: file, length: p.total}, release, nil
		} else {
			failure = p.fill(ctx)
		}
	}
	release()
	return source{}, nil, failure
}
