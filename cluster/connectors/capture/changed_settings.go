package capture

// A new mask or transform applies only to later records, so the topic has rows of two kinds. Each sync state is therefore stored with
// digests of the settings that shape its table's records, and each attempt begins by comparing them with its own. Changes of
// message.key.columns, skipped.operations and the lists of tables show in their effects instead.

import (
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"

	"github.com/millstream-io/millstream/topology/connect"
)

// reshaped is a syncState.Omitted. Keys may have changed too, so it takes a truncation.
const reshaped = "earlier records were written with other transforms, converters, masks or modes, or to another topic"

// shaping identifies the settings that a table's records are written with.
type shaping struct {
	Topic   string            `json:"topic"`             // before the transforms
	Records string            `json:"records"`           // see recordsDigest
	Columns map[string]string `json:"columns,omitempty"` // those of columnState.Present that are masked or excluded
}

var shapingKey = regexp.MustCompile(`^((transforms|predicates)(\..*)?|unwrap|(decimal|binary)\.handling\.mode|time\.precision\.mode|` +
	`(key|value)\.converter(\.(schemas\.enable|decimal\.format))?)$`)

// recordsDigest covers the settings that shape the records of all tables. It is stored.
func recordsDigest(c connect.Config) string {
	c = maps.Clone(c)
	maps.DeleteFunc(c, func(key, value string) bool { return value == "" || !shapingKey.MatchString(key) })
	return digest(fmt.Sprintf("%q", c))
}

func (s *source) shapingOf(n Name) *shaping {
	p, is := s.tables[n], &shaping{Topic: s.settings.Topic(n), Records: s.recordsDigest, Columns: map[string]string{}}
	for _, column := range p.Present {
		masks := func(m mask) bool { return m.columns.MatchString(n.String() + "." + column) }
		if !s.settings.TakesColumn(n, column) && !slices.Contains(p.Key, column) {
			is.Columns[column] = "excluded"
		} else if i := slices.IndexFunc(s.settings.masks, masks); i >= 0 {
			is.Columns[column] = digest(s.settings.masks[i].key)
		}
	}
	return is
}

// compareSettings belongs to Open, like findUsedTopics. saveOpened stores its results.
func (s *source) compareSettings() {
	for n, p := range s.tables {
		was, is := p.Shaping, s.shapingOf(n)
		if s.reader == nil || !p.covers() || !s.settings.Takes(n) {
			continue
		} else if was == nil {
			s.flushDeadline = s.task.Now().Add(flushPatience)
			if p.Unverified, p.unsaved = s.comparer != nil, true; s.viewsMissPrepared() {
				p.ViewAt = max(p.ViewAt, unknownView)
			}
			continue
		}
		for _, column := range p.Present {
			if was.Columns[column] == is.Columns[column] {
				continue
			}
			if p.unsaved = true; slices.Contains(p.Key, column) {
				p.addOmission(reshaped)
			} else {
				p.Gap = p.Plus(Gap{Why: fmt.Sprintf("the settings that mask or exclude column %q have changed", column)})
			}
		}
		if was.Topic != is.Topic || was.Records != is.Records {
			p.addOmission(reshaped)
			if p.unsaved = true; p.Topics == nil {
				p.Topics = []string{was.Topic}
			}
			s.leaveTopics(p)
		}
	}
	s.dropFormer(Sorted(s.tables))
}

// saveOpened makes what Open has found durable, before any record is written with the new settings.
func (s *source) saveOpened(ctx context.Context) error {
	if err := s.findFurtherTopics(ctx); err != nil {
		return err
	}
	names := slices.DeleteFunc(Sorted(s.tables), func(n Name) bool { return !s.tables[n].unsaved })
	if len(names) == 0 {
		return nil
	}
	for _, n := range names {
		if err := s.save(ctx, n); err != nil {
			return err
		}
	}
	return s.settle(ctx)
}
