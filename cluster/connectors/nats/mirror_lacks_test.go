package nats

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/nats/jsapi"
	"github.com/millstream-io/millstream/topology/connect"
)

type countedStream struct {
	mirror.Streams
	records int64
}

func (s countedStream) Count(context.Context, mirror.Topic) (records, bytes int64, _ error) {
	return s.records, 0, nil
}

// Goal: the status says that the search for lacking messages is unfinished, and only then. Method: a follower between two readings of an
// original with equal counts and too many gaps to list, and of one that lists them again.
func TestUnfinishedSearchForLacksIsReported(t *testing.T) {
	const gaps, messages = maxListedDeletions + 1, 10
	now := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	for name, c := range map[string]struct {
		search lackSearch
		gaps   int
		want   string
	}{
		"under way":             {lackSearch{next: 7}, gaps, "is not known yet from sequence 8 on; `millstream mirror verify old s`"},
		"before another":        {lackSearch{isLong: true, clean: gaps - 1}, gaps, "is not known yet from sequence 1 on"},
		"before a short one":    {lackSearch{clean: gaps - 1}, gaps, ""},
		"finished":              {lackSearch{isLong: true, clean: gaps}, gaps, ""},
		"gaps are listed again": {lackSearch{isLong: true, next: 7}, 1, ""},
	} {
		at := &site{task: connect.Task{Connector: "old", Now: func() time.Time { return now }}}
		at.target.Streams = countedStream{records: messages}
		f := &follower{mirrorTask: &mirrorTask{task: at.task, site: at}, name: "s", copy: &streamCopy{site: at, end: gaps + messages}}
		f.copy.original = &original{State: jsapi.StreamState{FirstSeq: 1, LastSeq: gaps + messages, Msgs: messages, NumDeleted: c.gaps}}
		f.lacks = c.search
		f.lacks.dueAt = now.Add(time.Second)
		err := f.warnOfLacks(t.Context())
		if got := strings.Join(f.now.warnings, "\n"); err != nil || !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%s: got %q, %v; want %q", name, got, err, c.want)
		}
	}
}
