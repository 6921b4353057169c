package transient

import (
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/app/host"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/sql"
)

// statusInterval is how often a push query asks for the status of its sources.
const statusInterval = time.Second

// maxLateWarnings bounds the warnings that are kept for the Ending.
const maxLateWarnings = 20

// statusWatch is what a push query has told its client about its sources.
type statusWatch struct {
	told []string
	due  time.Time
}

// watchStatus sends the warnings that are new. Rows without a method Warn get them in the Ending.
func (s *session) watchStatus(now time.Time) error {
	if s.Status == nil || !s.begun || !s.header.Push || now.Before(s.status.due) {
		return nil
	}
	current, err := s.Status()
	if err != nil {
		return err
	}
	out, live := s.out.(interface{ Warn(string) error })
	if live { // a push query may never come to its Ending
		current = slices.Concat(current, s.tally.warnings)
	}
	for _, warning := range current {
		switch {
		case slices.Contains(s.status.told, warning):
		case live:
			if err := out.Warn(warning); err != nil {
				return err
			}
		case len(s.tally.warnings) < maxLateWarnings:
			s.tally.warn(strings.TrimPrefix(warning, "warning: "))
		}
	}
	s.status = statusWatch{current, time.Now().Add(statusInterval)}
	return nil
}

// checkLag is solo.Config.Fetched. A tombstone outlasts its row by delete.retention.ms, so only a longer lag can miss it.
func (s *session) checkLag(topic string, from record.Offset, got broker.FetchedPartition, lag time.Duration) {
	c := s.watch.topics[topic].Config
	if c == nil || !c.Compact || lag.Milliseconds() <= c.DeleteRetentionMs || got.Removals.Known && got.Removals.Tombstones == 0 {
		return
	}
	if slices.ContainsFunc(s.Sources, func(in sql.Source) bool { return in.Table && in.Topic == topic }) &&
		host.FirstGap(from, got.Batches) >= 0 {
		s.tally.warn("the query was behind in topic " + topic + " for longer than its delete.retention.ms, so it may have missed deletes; " +
			"raise that setting, and run the query again")
	}
}
