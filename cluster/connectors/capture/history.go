package capture

import (
	"context"
	"slices"
	"strconv"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect/origin"
)

// beginHistory gives a table without a stored sync state its origin.HeaderHistory. The caller saves it before the first record.
func (s *source) beginHistory(p *progress) {
	if p.version == 0 {
		p.History = strconv.FormatInt(s.task.Now().UnixMilli(), 36)
	}
}

// beginWithoutSnapshot begins the histories of a connector that has no offsets, and reads only the log.
func (s *source) beginWithoutSnapshot(ctx context.Context) error {
	if s.settings.Snapshots() {
		return nil
	}
	for _, n := range Sorted(s.ids) {
		s.beginHistory(s.tables.of(n))
		s.tables[n].Adopted = s.adopted()
		if err := s.save(ctx, n); err != nil {
			return err
		}
	}
	return s.settle(ctx)
}

// withHistory adds the table's origin.HeaderHistory, if it has one. p may be nil.
func (p *progress) withHistory(headers ...record.Header) []record.Header {
	if p == nil || p.History == "" {
		return headers
	}
	return append(slices.Clip(headers), record.Header{Key: origin.HeaderHistory, Value: []byte(p.History)})
}

// startedOver is a syncState.Omitted. The connector does not truncate by itself, since the earlier records may be another source's.
const startedOver = "the connector began on a topic with earlier records, so rows that were deleted meanwhile remain"

// findUsedTopics lists the tables whose topics have had records, unless the connector may have written those since it began. It
// belongs to Open, because the transforms are in use afterwards.
func (s *source) findUsedTopics(ctx context.Context) error {
	begun := func(n Name) bool { return s.tables[n].done || s.tables[n].pass > 0 }
	if s.topicUsed == nil || s.task.Preview {
		return nil
	}
	if names := Sorted(s.tables); slices.ContainsFunc(names, begun) {
		if !slices.ContainsFunc(names, func(n Name) bool { return s.tables[n].Unverified }) {
			s.findLeftTopics()
			return nil
		}
		return s.findRoutedTopics(ctx, names)
	}
	ids, err := s.db.Tables(ctx)
	if err != nil {
		return err
	}
	for _, n := range Sorted(ids) {
		if used, err := s.topicUsed(ctx, s.observer.predict(n, s.settings.Topic(n))); err != nil {
			return err
		} else if used {
			s.reused = append(s.reused, n)
		}
	}
	return s.findRoutedTopics(ctx, Sorted(ids))
}

func (s *source) warnOfUsedTopics(ctx context.Context) error {
	for _, n := range s.reused {
		s.beginHistory(s.tables.of(n))
		if err := s.omit(ctx, n, startedOver); err != nil {
			return err
		}
	}
	return nil
}
