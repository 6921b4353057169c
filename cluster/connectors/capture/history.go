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
