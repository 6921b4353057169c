package schemasync

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/topology/connect"
)

const (
	// smallBytes is the size up to which a registry is listed whenever records wait for it.
	smallBytes = 256 << 10
	// probedIDs is how many of the next IDs a larger registry is asked for. It skips one after a failed write.
	probedIDs = 2
	// mostConfirmed bounds the requests that confirm deletions in one refresh.
	mostConfirmed = 100
	// mostContexts bounds the contexts that are listed.
	mostContexts = 100
)

// restSource reads a registry through Confluent's API, which has no feed of changes. A position is the highest ID ever listed.
type restSource struct {
	client *restClient
	origin string

	unpaged bool // it has no route /schemas
	large   bool
	deleted map[place]bool // softly, at the last read

	lastSubject string                // whose settings were read
	settings    map[string][]omission // of the subjects whose settings were read, and of schema.Global

	// The contexts other than the default one, as they were last read.
	contexts   []string
	inContexts []contextVersion
}

func newRESTSource(t connect.Task) (source, error) {
	client, err := newRESTClient(t)
	if err != nil {
		return nil, err
	}
	return &restSource{client: client, origin: originOf(client.root), settings: map[string][]omission{}}, nil
}

func (s *restSource) end(ctx context.Context, here mirror.SchemaState) (mark, error) {
	if s.large && here.Origin == s.origin && here.Position >= 0 && s.endsAt(ctx, here.Position) {
		return mark{s.origin, here.Position}, nil
	}
	l, err := s.list(ctx, here)
	if err != nil {
		return mark{}, err
	}
	return s.contentOf(l, here).mark(), nil
}

// endsAt is false after any other response than "not found": a listing then decides.
func (s *restSource) endsAt(ctx context.Context, id int64) bool {
	return nil == each(ctx, probedIDs, func(ctx context.Context, i int) error {
		if _, err := s.client.get(ctx, fmt.Sprint("/schemas/ids/", id+1+int64(i)), new(json.RawMessage)); statusOf(err) != http.StatusNotFound {
			return errors.New("the id may be assigned")
		}
		return nil
	})
}

// list returns all versions. After it, unless unpaged is set, soft-deleted ones may lack their flag.
func (s *restSource) list(ctx context.Context, here mirror.SchemaState) (l *listing, err error) {
	if !s.unpaged {
		l, err = s.client.page(ctx, "deleted=true", here)
	}
	if s.unpaged || lacksRoute(err) {
		l, err = s.client.walk(ctx, here)
		s.unpaged = s.unpaged || err == nil
	}
	if err == nil {
		s.large = l.bytes > smallBytes || s.unpaged && len(l.versions) > 0
	}
	return l, err
}

func (s *restSource) read(ctx context.Context, here mirror.SchemaState) (*content, error) {
	before, wasLarge := s.client.requests.Load(), s.large
	l, err := s.list(ctx, here)
	if err == nil && !s.unpaged {
		err = s.markDeleted(ctx, l, here)
	}
	if err != nil {
		return nil, err
	}
	c := s.contentOf(l, here)
	if err := s.readContexts(ctx, here); err != nil {
		c.omitted.add(omitUnreadContexts, err.Error())
	}
	for _, name := range s.contexts {
		c.omitted.addSubject(name, omitContext)
	}
	for _, v := range s.inContexts {
		c.omitted.addSubject(v.subject, omitContext)
	}
	c.inContexts = append(c.inContexts, s.inContexts...)
	c.hosted, c.probed, c.requests = true, wasLarge, int(s.client.requests.Load()-before)
	return c, nil
}

func lacksRoute(err error) bool {
	return slices.Contains([]int{http.StatusNotFound, http.StatusMethodNotAllowed, http.StatusNotImplemented}, statusOf(err))
}

// readContexts lists each context, since /schemas may have only the default one. After an error the versions that it knows stay.
func (s *restSource) readContexts(ctx context.Context, here mirror.SchemaState) error {
	var names []string
	if _, err := s.client.get(ctx, "/contexts", &names); err != nil && !lacksRoute(err) {
		return err
	}
	s.contexts = nil
	for _, name := range names {
		if name = strings.Trim(name, ":"); name == "." {
			continue
		}
		if len(s.contexts) == mostContexts {
			return fmt.Errorf("it has more than %d", mostContexts)
		}
		s.contexts = append(s.contexts, ":"+name+":")
	}
	if s.unpaged { // its listing of subjects has all contexts
		return nil
	}
	var found []contextVersion
	for _, name := range s.contexts {
		l, err := s.client.page(ctx, "deleted=true&subjectPrefix="+url.QueryEscape(name), here)
		if err != nil {
			return err
		}
		found = append(found, l.inContexts()...)
		if err := checkSize(len(found), 0, here); err != nil {
			return err
		}
	}
	s.inContexts = found
	return nil
}

func (s *restSource) contentOf(l *listing, here mirror.SchemaState) *content {
	c := &content{Snapshot: schema.Snapshot{Origin: s.origin, Levels: map[string]schema.Level{}}, omitted: omissions{}}
	c.inContexts = l.inContexts()
	for _, v := range l.versions {
		if inContext(v.Subject) {
			c.omitted.addSubject(v.Subject, omitContext)
			continue
		}
		c.omitted.addSubject(v.Subject, v.omitted()...)
		c.Versions, c.Highest = append(c.Versions, v.Version), max(c.Highest, v.ID)
	}
	for _, subject := range l.denied {
		c.omitted.addSubject(subject, omitHidden)
	}
	if here.Origin == s.origin {
		c.Highest = max(c.Highest, schema.ID(min(here.Position, math.MaxInt32)))
	}
	c.Position = int64(c.Highest)
	return c
}

func (s *restSource) readSettings(ctx context.Context, c *content, most int) {
	before := s.client.requests.Load()
	subjects := map[string]bool{}
	for _, v := range c.Versions {
		subjects[v.Subject] = true
	}
	maps.DeleteFunc(s.settings, func(subject string, _ []omission) bool { return subject != schema.Global && !subjects[subject] })
	if most > 0 {
		s.readLevels(ctx, c, append([]string{schema.Global}, s.turn(slices.Sorted(maps.Keys(subjects)), most)...))
	}
	for subject, kinds := range s.settings {
		c.omitted.addSubject(subject, kinds...)
	}
	c.requests += int(s.client.requests.Load() - before)
}

// turn returns the next of the sorted subjects, and before them those that were never read.
func (s *restSource) turn(subjects []string, most int) []string {
	next, found := slices.BinarySearch(subjects, s.lastSubject)
	if found {
		next++
	}
	var unread, known []string
	for _, subject := range slices.Concat(subjects[next:], subjects[:next]) {
		if _, read := s.settings[subject]; read {
			known = append(known, subject)
		} else {
			unread = append(unread, subject)
		}
	}
	chosen := slices.Concat(unread, known)[:min(most, len(subjects))]
	if len(chosen) > len(unread) {
		s.lastSubject = chosen[len(chosen)-1]
	}
	return chosen
}

func (s *restSource) readLevels(ctx context.Context, c *content, subjects []string) {
	responses := make([]struct {
		CompatibilityLevel, Compatibility schema.Level
		extras
		err error
	}, len(subjects))
	_ = each(ctx, len(subjects), func(ctx context.Context, i int) error { // each subject has its own error
		path := "/config"
		if subjects[i] != schema.Global {
			path += "/" + escaped(subjects[i])
		}
		_, responses[i].err = s.client.get(ctx, path, &responses[i])
		return nil
	})
	for i, a := range responses {
		subject, level := subjects[i], schema.Level(strings.ToUpper(string(cmp.Or(a.CompatibilityLevel, a.Compatibility))))
		switch s.settings[subject] = a.omitted(); {
		case unlessMissing(a.err) != nil:
			s.settings[subject] = []omission{omitUnreadLevel}
		case level == "" || isLevel(level):
			c.Levels[subject] = level
		default:
			s.settings[subject] = append(a.omitted(), omitSetting)
		}
	}
}

// removed asks for each version, because a listing also lacks what the user may not read. A registry that then lacks even a version that
// it has just listed, or has none, has more likely lost its data. Only versions that were soft-deleted before go in that case.
func (s *restSource) removed(ctx context.Context, c *content, absent []schema.Version) (removed []schema.Version) {
	ask := func(ctx context.Context, v schema.Version) error {
		_, err := s.client.get(ctx, fmt.Sprintf("/subjects/%s/versions/%d?deleted=true", escaped(v.Subject), v.Number), new(json.RawMessage))
		return err
	}
	absent = absent[:min(len(absent), mostConfirmed)]
	gone := make([]bool, len(absent))
	_ = each(ctx, len(absent), func(ctx context.Context, i int) error { // a version with any other error stays
		if v := absent[i]; v.Deleted || len(c.Versions) > 0 {
			gone[i] = statusOf(ask(ctx, v)) == http.StatusNotFound
		}
		return nil
	})
	hasData := slices.Contains(gone, true) && len(c.Versions) > 0 && ask(ctx, c.Versions[0]) == nil
	for i, v := range absent {
		if gone[i] && (v.Deleted || hasData) {
			removed = append(removed, v)
		}
	}
	c.requests += len(absent)
	return removed
}

func (s *restSource) close() { s.client.web.Close() }
