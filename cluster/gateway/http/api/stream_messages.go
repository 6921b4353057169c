package api

import (
	"cmp"
	"errors"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/gateway/http/router"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/record"
)

// shownMessage is a record as a message of a stream.
type shownMessage struct {
	Subject  string `json:"subject"`
	Sequence int64  `json:"sequence"`
	shownRecord
}

// storedSubject is a subject that has messages. Name is what it stands for: itself, a key, or an object.
type storedSubject struct {
	Name     string `json:"subject"`
	Messages int64  `json:"messages"`
	subject  string
}

// subjectPage is a page of subjects, sorted by name.
type subjectPage struct {
	subjects []storedSubject
	total    int
	unlisted int // match the pattern, but are beyond stream.MaxListed
}

func (p subjectPage) response(key string, items any) map[string]any {
	return map[string]any{key: items, "total": p.total, "unlisted": p.unlisted}
}

func (s natsStream) subjectOf(r *record.Record) string {
	return string(nats.AppendSubject(nil, s.topic.Config.SubjectPrefix(s.topic.Name), r.Key))
}

func (s natsStream) showMessage(r record.Record) shownMessage {
	return shownMessage{s.subjectOf(&r), int64(r.Offset) + 1, show(s.topic.Name, 0, &r)}
}

// find reads up to broker.MaxAnswerBytes, which count for the caller's quota. Finding nothing is not an error.
func (s natsStream) find(q stream.Find) (broker.FoundRecords, error) {
	found, err := awaitResult(s.c.Context(), func(done func(broker.FoundRecords, error)) { s.c.Port.FindRecords(s.at(s.c.by()), q, done) })
	if errors.Is(err, fault.RecordNotFound) {
		return broker.FoundRecords{}, nil
	}
	for i := range found.Records {
		s.c.Count(router.Fetch, record.RecordSize(&found.Records[i]))
	}
	return found, err
}

// findAll repeats a search until it has visited q.Limit records, or all.
func (s natsStream) findAll(q stream.Find, visit func(*record.Record) error) error {
	for q.Limit > 0 {
		found, err := s.find(q)
		for i := 0; err == nil && i < len(found.Records); i++ {
			err = visit(&found.Records[i])
			q.Offset, q.Limit = found.Records[i].Offset+1, q.Limit-1
		}
		if err != nil || found.More == 0 {
			return err
		}
		if err := s.c.AwaitQuota(s.c.Context(), router.Fetch); err != nil {
			return err
		}
	}
	return nil
}

// subjects returns the requested page of the subjects that begin with prefix. nameOf gets them without it.
func (s natsStream) subjects(prefix string, nameOf func(string) string) (subjectPage, error) {
	pattern := s.c.query.Get("pattern")
	if err := checkPattern(pattern); err != nil {
		return subjectPage{}, err
	}
	d, err := s.describe(stream.Describe{Subjects: prefix + cmp.Or(pattern, ">")}, s.c.by())
	if err != nil {
		return subjectPage{}, err
	}
	all := mapped(d.Counts, func(n stream.SubjectCount) storedSubject {
		return storedSubject{nameOf(strings.TrimPrefix(n.Subject, prefix)), n.Records, n.Subject}
	})
	slices.SortStableFunc(all, func(a, b storedSubject) int { return strings.Compare(a.Name, b.Name) })
	page, total, err := pageOf(s.c, all, func(n storedSubject) string { return n.Name })
	return subjectPage{page, total, d.Matching - len(all)}, err
}

func verbatim(name string) string { return name }

// describeNewest describes the newest message of each subject, in their order. It omits subjects that have lost theirs meanwhile.
func describeNewest[S any](s natsStream, subjects []storedSubject, describe func(storedSubject, *record.Record) S) ([]S, error) {
	filters := mapped(subjects, func(n storedSubject) string { return n.subject })
	newest := make([]*S, len(subjects))
	// A subject that is written during the search is found twice, hence the limit.
	err := s.findAll(stream.Find{By: stream.FindLastPerSubject, Filters: filters, Limit: 2 * len(filters)}, func(r *record.Record) error {
		if at := slices.Index(filters, string(nats.Shorten([]byte(s.subjectOf(r))))); at >= 0 {
			newest[at] = new(describe(subjects[at], r))
		}
		return nil
	})
	return mapped(slices.DeleteFunc(newest, func(d *S) bool { return d == nil }), func(d *S) S { return *d }), err
}

func (c call) listStreamSubjects() error {
	s, err := c.openStream(c.PathValue("stream"))
	if err != nil {
		return err
	}
	page, err := s.subjects("", verbatim)
	if err != nil {
		return err
	}
	return c.JSON(http.StatusOK, page.response("subjects", listed(page.subjects)))
}

// listMessages omits what the stream has removed, although the topic may still have it.
func (c call) listMessages() error {
	s, err := c.openStream(c.PathValue("stream"))
	from, badFrom := c.sequence("from")
	limit, badLimit := c.pageLimit()
	if err = cmp.Or(err, badFrom, badLimit, checkPattern(c.query.Get("pattern"))); err != nil {
		return err
	}
	if err := c.Throttle(router.Fetch); err != nil {
		return err
	}
	filters := []string{cmp.Or(c.query.Get("pattern"), ">")}
	found, err := s.find(stream.Find{By: stream.FindNext, Offset: record.Offset(max(from, 1) - 1), Filters: filters, Limit: limit})
	if err != nil {
		return err
	}
	return c.JSON(http.StatusOK, map[string]any{"messages": mapped(found.Records, s.showMessage), "more": found.More})
}

// sequence parses a parameter that is a stream sequence, or 0 if it is absent.
func (c call) sequence(name string) (uint64, error) {
	n, err := strconv.ParseUint(cmp.Or(c.query.Get(name), "0"), 10, 63)
	if err != nil {
		return 0, invalid("%s=%.40q is not a sequence number", name, c.query.Get(name)).WithHint("%s=1", name)
	}
	return n, nil
}
