// Turns the pages of listings and the polls of the change feed into iterators. An iterator makes a
// request only when its consumer asks for more, and ends after it has yielded an error.

package predastore

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"math"
	"math/rand/v2"
)

// ListPages yields every page of a listing.
func (c *Client) ListPages(ctx context.Context, input *ListObjectsV2Input) iter.Seq2[*ListObjectsV2Output, error] {
	return func(yield func(*ListObjectsV2Output, error) bool) {
		for next := valueOf(input); ; {
			page, err := c.ListObjectsV2(ctx, &next)
			if !yield(page, err) || err != nil || !page.IsTruncated {
				return
			}
			next.ContinuationToken = page.NextContinuationToken
		}
	}
}

// List yields every object of a listing. Common prefixes are only in ListPages.
func (c *Client) List(ctx context.Context, input *ListObjectsV2Input) iter.Seq2[Object, error] {
	return func(yield func(Object, error) bool) {
		for page, err := range c.ListPages(ctx, input) {
			if err != nil {
				yield(Object{}, err)
				return
			}
			for _, object := range page.Contents {
				if !yield(object, nil) {
					return
				}
			}
		}
	}
}

// ListVersionPages yields the pages of versions and delete markers, ordered by key and newest first.
func (c *Client) ListVersionPages(ctx context.Context, input *ListObjectVersionsInput) iter.Seq2[*ListObjectVersionsOutput, error] {
	return func(yield func(*ListObjectVersionsOutput, error) bool) {
		for next := valueOf(input); ; {
			page, err := c.ListObjectVersions(ctx, &next)
			if !yield(page, err) || err != nil || !page.IsTruncated {
				return
			}
			next.KeyMarker, next.VersionIdMarker = page.NextKeyMarker, page.NextVersionIdMarker
		}
	}
}

// Watch yields every change after input.Since, or from now, in order, and a change of the Type
// "progress" after each poll. Once a poll has succeeded, it retries through any outage. It ends
// with ErrPositionExpired if it cannot deliver every change.
func (c *Client) Watch(ctx context.Context, input *WatchInput) iter.Seq2[Change, error] {
	return func(yield func(Change, error) bool) {
		// The first poll does not wait, so that a retry never begins from a later "now".
		poll := valueOf(input)
		waitMs := poll.WaitMs
		poll.WaitMs = 0
		outage := retry{attempts: math.MaxInt}
		for {
			page, err := call[WatchOutput](ctx, c, request{operation: "Watch", input: poll})
			var failure *Error
			if errors.As(err, &failure) {
				if poll.WaitMs > 0 {
					failure = outage.wait(ctx, failure)
				}
				if failure == nil {
					continue
				}
				yield(Change{}, failure)
				return
			}
			for _, change := range append(page.Changes, Change{Type: "progress", Position: page.Position}) {
				if !yield(change, nil) {
					return
				}
			}
			// The wait is random, so that watchers do not return all at once.
			poll.Since, poll.WaitMs, outage.failures = page.Position, cmp.Or(waitMs, 20_000+rand.N(10_000)), 0
		}
	}
}
