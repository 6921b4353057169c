package capture

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/cluster/internal/capturestate"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/change"
)

var _ capturestate.Source = (*source)(nil)

// Attach implements capturestate.Source.
func (s *source) Attach(b *capturestate.Barrier, route func(connect.Record) string, used capturestate.TopicUsed) {
	s.barrier, s.observer.route, s.topicUsed = b, route, used
}

// Stored implements capturestate.Source.
func (s *source) Stored(from connect.Resume) (_ []capturestate.SourceTable, err error) {
	if s.tables, err = s.loadTables(from); err != nil {
		return nil, err
	}
	s.ids = map[Name]string{}
	for n, p := range s.tables {
		if s.settings.Takes(n) && (p.Facts != nil || !p.Removed) {
			s.ids[n] = p.id
		}
	}
	return s.withOutcomes(s.tableStates()), nil
}

// publish queues a checkpoint after all records that are queued.
func (s *source) publish() {
	if s.changed {
		s.states, s.changed = s.tableStates(), false
	}
	s.queue.putCheckpoint(&capturestate.Checkpoint{
		Tables: s.states, ListedAt: s.listedAt, CompleteAt: s.reached.at, Flushed: s.flushed(),
	})
}

// tableStates lists the tables that are captured, and those that were and still have a warning.
func (s *source) tableStates() (all []capturestate.SourceTable) {
	tables := maps.Clone(s.tables)
	for n := range s.ids {
		tables.of(n)
	}
	for _, n := range Sorted(tables) {
		p := tables[n]
		_, there := s.ids[n]
		if all = append(all, s.formerStates(n, p)...); !there && p.Why == "" && p.Omitted == "" {
			continue
		}
		t := capturestate.SourceTable{Schema: n.Space, Name: n.Table, Dropped: !there, Warnings: s.tableWarnings(n, p), Milestones: p.Milestones}
		if there {
			t.Snapshot, t.Shape, t.Unlogged = s.isPending(n), p.shape, p.unlogged
			t.Compared, t.TopicIDs = new(p.Compared), p.TopicIDs
			t.Caveat = s.comparisonCaveat(p)
		}
		if p.Routing == s.routing {
			t.Topics = p.Topics
		}
		all = append(all, t)
	}
	return all
}

// tableWarnings is for the readers of a table. Unlike the connector's own warnings, they include what its settings ask for.
func (s *source) tableWarnings(n Name, p *progress) (all []string) {
	if text := s.gapWarning(n, p); text != "" {
		all = append(all, text)
	}
	if p.Omitted != "" {
		all = append(all, s.omissionWarning(n, p.Omitted))
	} else if slices.ContainsFunc([]string{change.OpCreate, change.OpUpdate, change.OpDelete}, s.settings.Skips) {
		all = append(all, fmt.Sprintf("table %q may differ from its topic: skipped.operations leaves out changes; remove that setting", n))
	}
	for _, why := range p.Partial {
		if !slices.Contains(p.Accepted, why) {
			all = append(all, fmt.Sprintf("table %q may differ from its topic: %s, or accept that with %s --dismiss",
				n, why, s.command(n.String())))
		}
	}
	if _, there := s.ids[n]; there && p.unsettled() {
		all = append(all, s.unsettledWarning(n, p))
	} else if text := s.doubtWarning(n, p); text != "" {
		all = append(all, text)
	}
	if p.Unread {
		all = append(all, fmt.Sprintf("table %q was captured without a snapshot (snapshot.mode), so its topic lacks the earlier rows: run %s "+
			"(--dismiss only clears this warning)", n, s.command(n.String())))
	}
	return append(all, s.databaseWarnings(n)...)
}

func (s *source) databaseWarnings(n Name) (all []string) {
	for _, text := range s.db.Warnings() {
		if !strings.HasPrefix(text, `"`) {
			all = append(all, fmt.Sprintf("table %q: %s", n, text))
		} else if strings.HasPrefix(text, strconv.Quote(n.String())) {
			all = append(all, "table "+text)
		}
	}
	return all
}

func (s *source) omissionWarning(n Name, why string) string {
	remedy := "run " + s.command(n.String()) + " --truncate"
	if !s.truncates() {
		remedy = "allow truncations (unwrap, skipped.operations) and " + remedy + ", or delete the topic and empty its copies before that command"
	}
	if why == spread {
		return fmt.Sprintf("table %q may differ from its topics: %s; route it to one topic, or accept that with %s --dismiss",
			n, why, s.command(n.String()))
	}
	if why == startedOver || why == reshaped || why == unproven {
		return fmt.Sprintf("table %q may differ from its topic: %s; %s (--dismiss only clears this warning)", n, why, remedy)
	}
	return fmt.Sprintf("table %q differs from its topic: %s; remove the cause, then %s (--dismiss only clears this warning)", n, why, remedy)
}

// shapeOf returns a capturestate.Table.Shape.
func (c *Catalog) shapeOf(n Name) string {
	d := cmp.Or(c.Definitions[n], &Definition{})
	facts := maps.Clone(c.Tables[n])
	maps.DeleteFunc(facts, func(key, _ string) bool { return c.Incidental != nil && c.Incidental(key) })
	return digest(fmt.Sprintf("%q %q %q %q", facts, d.Columns, d.Key, d.Collations))
}

func digest(text string) string { return strconv.FormatUint(hashOf(Row{[]byte(text)})[0], 36) }
