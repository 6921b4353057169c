package worker

// What a sink that has missed records of a topic is told about it; see runner.Refill.

import (
	"context"
	"regexp"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/internal/capturestate"
	"github.com/millstream-io/millstream/cluster/internal/iceberg"
	"github.com/millstream-io/millstream/cluster/worker/runner"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/topology/connect"
)

// refillOf returns runner.Attempt.Refill.
func (w *Worker) refillOf(sink *defined, hasHistory bool) func(context.Context, *placement.Topic) runner.Refill {
	return func(ctx context.Context, t *placement.Topic) runner.Refill {
		refill := runner.Refill{KeepsRows: hasHistory || sink.mayKeepTruncatedRows(), HasHistory: hasHistory}
		l := w.captureListing(ctx, []string{t.Name}, func(d *defined) bool { return w.capturesChanges(d) || capturestate.Flushes(d.Plugin) })
		tables := slices.DeleteFunc(slices.Clone(l.tables), func(table capturestate.Table) bool { return table.Topic != t.Name })
		allNamed, polled := true, false
		for _, table := range l.others[t.Name] {
			switch d := w.catalog().byName[table.Connector]; {
			case d == nil:
			case d.Plugin == "sql-source": // it writes no truncations, and in bulk mode all rows at each poll
				polled = polled || d.Config["mode"] != "bulk"
			case d.Plugin == "mongodb-source":
				truncates := sink.Plugin == "sql-sink" || sink.Plugin == iceberg.SinkName
				unordered := truncates && len(t.Partitions) > 1 // its truncations have no place in a log
				refill.KeepsRows = refill.KeepsRows || unordered
				table.Schema, table.Name, _ = strings.Cut(runner.CollectionOf(d.Config, t.Name), ".")
				tables, allNamed = append(tables, table), allNamed && d.Config["transforms"] == "" // they may route any collection here
			}
		}
		refill.Events = slices.ContainsFunc(slices.Concat(tables, l.others[t.Name]), func(table capturestate.Table) bool {
			d := w.catalog().byName[table.Connector]
			return d != nil && d.writesEvents(t.Name)
		})
		refill.Captured, refill.Polled, refill.KeepsRows = len(tables) > 0 || polled, polled, refill.KeepsRows || polled
		refill.HasHistory = refill.HasHistory || polled && sink.Plugin == iceberg.SinkName // it appends such rows by default
		if allNamed {
			refill.Command = strings.Join(capturestate.RefillCommands(t.Name, t.Config.Compact, !refill.KeepsRows, tables), " && ")
		}
		return refill
	}
}

// keepsHistory reports whether a sink's tables keep earlier rows that neither a truncation removes nor a snapshot brings back.
func (s *setup) keepsHistory(d *defined) bool {
	hasTables := s.plugin.Name == "sql-sink" || s.plugin.Name == iceberg.SinkName
	isDated := d.hasTransform(func(kind string) bool { return strings.HasSuffix(kind, "TimestampRouter") })
	return hasTables && (isDated || !keyedSinks[s.plugin.Name](s.config, ""))
}

// mayKeepTruncatedRows reports whether a truncation in a sink's topic may neither empty its target nor reach a log as a record.
func (d *defined) mayKeepTruncatedRows() bool {
	switch {
	case d.hasTransform(func(kind string) bool { return !passingTransform.MatchString(kind) }):
		return true
	case d.Plugin == iceberg.SinkName:
		return !strings.EqualFold(d.Config["truncate.enabled"], "true") || d.mayShareTables()
	case d.Plugin == "sql-sink":
		return !strings.EqualFold(d.Config["truncate.enabled"], "true") || strings.EqualFold(d.Config["delete.enabled"], "false")
	}
	return slices.Contains([]string{"opensearch-sink", "mongodb-sink", "redis-sink"}, d.Plugin)
}

// mayShareTables is for an Iceberg sink. A truncation in one topic would then remove the rows of others.
func (d *defined) mayShareTables() bool {
	c := connect.Config(d.Config)
	hasOneName := slices.ContainsFunc(c.List("iceberg.tables"), func(name string) bool { return !strings.Contains(name, "${topic}") })
	isRenamed := d.hasTransform(func(kind string) bool { return strings.HasSuffix(kind, "RegexRouter") })
	return len(c.List("topics")) != 1 && (hasOneName || isRenamed)
}

// passingTransform matches the types of transforms that are known to pass a truncation on.
var passingTransform = regexp.MustCompile(`(RegexRouter|TimestampRouter|InsertHeader|DropHeaders)$`)

func (d *defined) hasTransform(test func(kind string) bool) bool { return hasTransform(d.Config, test) }

func hasTransform(c connect.Config, test func(kind string) bool) bool {
	return slices.ContainsFunc(c.List("transforms"), func(alias string) bool { return test(c["transforms."+alias+".type"]) })
}
