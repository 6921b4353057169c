package api

import (
	"cmp"
	"net/http"
	"strings"
	"sync"
)

const (
	defaultPageItems = 100
	maxPageItems     = 1000
	// describedAtOnce is how many items of a page are described concurrently. Each may have to activate a stream.
	describedAtOnce = 16
)

// pageOf applies the parameters contains, offset and limit. total counts the matching items of all pages.
func pageOf[T any](c call, all []T, text func(T) string) (page []T, total int, err error) {
	offset, badOffset := c.number("offset", 0)
	limit, badLimit := c.pageLimit()
	if err := cmp.Or(badOffset, badLimit); err != nil {
		return nil, 0, err
	}
	wanted := strings.ToLower(c.query.Get("contains"))
	for _, item := range all {
		if wanted != "" && !strings.Contains(strings.ToLower(text(item)), wanted) {
			continue
		}
		if total >= offset && len(page) < limit {
			page = append(page, item)
		}
		total++
	}
	return page, total, nil
}

func (c call) pageLimit() (int, error) {
	limit, err := c.number("limit", defaultPageItems)
	if err == nil && (limit < 1 || limit > maxPageItems) {
		err = invalid("limit=%d is not from 1 to %d", limit, maxPageItems).WithHint("request the rest as further pages")
	}
	return limit, err
}

// respondWithPage sends a page of a list under a key. describe runs concurrently, and only for the items of the page.
func respondWithPage[T, S any](c call, key string, all []T, text func(T) string, describe func(T) S) error {
	page, total, err := pageOf(c, all, text)
	if err != nil {
		return err
	}
	described := make([]S, len(page))
	var workers sync.WaitGroup
	for first := range min(describedAtOnce, len(page)) {
		workers.Go(func() {
			for i := first; i < len(page); i += describedAtOnce {
				described[i] = describe(page[i])
			}
		})
	}
	workers.Wait()
	return c.JSON(http.StatusOK, map[string]any{key: described, "total": total})
}

// mapped converts a list. The result is never nil, so it is a list in JSON.
func mapped[T, S any](all []T, convert func(T) S) []S {
	out := make([]S, len(all))
	for i, item := range all {
		out[i] = convert(item)
	}
	return out
}
