package schemasync

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/state/schema"
)

// pageSize is the most that Confluent's registry returns by default.
const pageSize = 1000

// restVersion is a version in a response.
type restVersion struct {
	schema.Version
	extras
}

// listing holds versions of a registry, including those in contexts.
type listing struct {
	versions map[place]restVersion
	bytes    int64
	denied   []string // subjects
}

// add reports whether the version is new.
func (l *listing) add(v restVersion) bool {
	v.Subject = strings.TrimPrefix(v.Subject, ":.:") // the default context
	if v.Type == "" {
		v.Type = schema.Avro
	}
	_, known := l.versions[placeOf(v.Version)]
	l.versions[placeOf(v.Version)] = v
	return !known
}

func (l *listing) inContexts() (all []contextVersion) {
	for _, v := range l.versions {
		if inContext(v.Subject) {
			all = append(all, contextVersion{v.Subject, meaningOf(v.ID, v.Schema)})
		}
	}
	return all
}

func (v restVersion) isWhole() bool {
	return v.Subject != "" && v.Number > 0 && v.ID >= 0 && v.Text != ""
}

// page lists versions by pages. A registry may cut a page short, or ignore the offset, so only a page with nothing new is the last.
func (c *restClient) page(ctx context.Context, query string, here mirror.SchemaState) (*listing, error) {
	l := &listing{versions: map[place]restVersion{}}
	for offset := 0; ; {
		var page []restVersion
		bytes, err := c.get(ctx, fmt.Sprintf("/schemas?%s&offset=%d&limit=%d", query, offset, pageSize), &page)
		if err != nil {
			return nil, err
		}
		grown := false
		for _, v := range page {
			if !v.isWhole() {
				return nil, c.notARegistry()
			}
			grown = l.add(v) || grown
		}
		if !grown {
			return l, nil
		}
		offset, l.bytes = offset+len(page), l.bytes+int64(bytes)
		if err := checkSize(len(l.versions), l.bytes, here); err != nil {
			return nil, err
		}
	}
}

// markDeleted finds the soft-deleted versions by a second listing, since not every registry flags them. That also lacks what was hidden
// or lost after the first, so a new deletion is confirmed by a third.
func (s *restSource) markDeleted(ctx context.Context, all *listing, here mirror.SchemaState) error {
	live, err := s.client.page(ctx, "deleted=false", here)
	if err != nil {
		return err
	}
	deleted, later := map[place]bool{}, (*listing)(nil)
	for p, v := range all.versions {
		if _, isLive := live.versions[p]; isLive {
			continue
		}
		if later == nil && !s.deleted[p] {
			if later, err = s.client.page(ctx, "deleted=true", here); err != nil {
				return err
			}
		}
		if s.deleted[p] || later.versions[p].ID == v.ID && later.versions[p].isWhole() {
			v.Deleted, deleted[p] = true, true
			all.versions[p] = v
		} else {
			delete(all.versions, p)
		}
	}
	for _, v := range live.versions {
		all.add(v)
	}
	s.deleted = deleted
	return nil
}

// walk lists a registry without the route /schemas, at the cost of a request for each version.
func (c *restClient) walk(ctx context.Context, here mirror.SchemaState) (*listing, error) {
	var subjects []string
	if _, err := c.get(ctx, "/subjects?deleted=true", &subjects); err != nil {
		return nil, err
	}
	if err := checkSize(len(subjects), 0, here); err != nil {
		return nil, err
	}
	var entries, bytes atomic.Int64
	fits := func(size int) error { return checkSize(int(entries.Add(1)), bytes.Add(int64(size)), here) }
	found, denied := make([][]restVersion, len(subjects)), make([]bool, len(subjects))
	err := each(ctx, len(subjects), func(ctx context.Context, i int) (err error) {
		found[i], err = c.versionsOf(ctx, subjects[i], fits)
		if denied[i] = statusOf(err) == http.StatusForbidden; denied[i] {
			return nil
		}
		return err
	})
	l := &listing{versions: map[place]restVersion{}, bytes: bytes.Load()}
	for i := range subjects {
		for _, v := range found[i] {
			l.add(v)
		}
		if denied[i] {
			l.denied = append(l.denied, subjects[i])
		}
	}
	return l, err
}

// versionsOf skips what is deleted meanwhile.
func (c *restClient) versionsOf(ctx context.Context, subject string, fits func(size int) error) (versions []restVersion, _ error) {
	path := "/subjects/" + escaped(subject) + "/versions"
	var all, live []schema.Number
	if _, err := c.get(ctx, path+"?deleted=true", &all); unlessMissing(err) != nil {
		return nil, err
	}
	if _, err := c.get(ctx, path, &live); unlessMissing(err) != nil {
		return nil, err
	}
	slices.Sort(live)
	for _, n := range slices.Compact(slices.Sorted(slices.Values(append(all, live...)))) {
		var v restVersion
		size, err := c.get(ctx, fmt.Sprintf("%s/%d?deleted=true", path, n), &v)
		if unlessMissing(err) != nil {
			return nil, err
		} else if err := fits(size); err != nil {
			return nil, err
		}
		_, isLive := slices.BinarySearch(live, n)
		switch v.Subject, v.Number, v.Deleted = subject, n, !isLive; {
		case err != nil:
		case !v.isWhole():
			return nil, c.notARegistry()
		default:
			versions = append(versions, v)
		}
	}
	return versions, nil
}

func unlessMissing(err error) error {
	if statusOf(err) == http.StatusNotFound {
		return nil
	}
	return err
}
