package iceberg

// To build a table again, its topics are read again, and their records then reach their other tables too. So the advice covers those,
// and their topics in turn. It leaves the remaining tables alone, whose topics may no longer have all their rows.

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/connectors/iceberg/internal/table"
	"github.com/millstream-io/millstream/cluster/internal/capturestate"
	"github.com/millstream-io/millstream/cluster/internal/iceberg"
)

// maxAdvisedTables is how many tables the advice names.
const maxAdvisedTables = 20

// rebuild is what has to be built again together.
type rebuild struct {
	tables    []iceberg.Name
	topics    []string
	isPartial bool // the topics may have further tables
}

// knownTables returns the tables that each topic leads to. Of those that records name, it has only the last ones.
func (s *sink) knownTables() map[string][]iceberg.Name {
	known := map[string][]iceberg.Name{}
	for _, from := range s.topics {
		for _, r := range from.routes {
			if r.isNamed() {
				known[from.name] = append(known[from.name], r.name)
			}
		}
		for i := 0; i < len(from.partitions) && from.hasUnnamedTables(); i++ {
			for _, r := range parseReceipts(s.receipts[from.partitions[i]]) {
				if _, leads := from.routeTo(r.name()); leads && !slices.Contains(known[from.name], r.name()) {
					known[from.name] = append(known[from.name], r.name())
				}
			}
		}
	}
	return known
}

func (t *topic) hasUnnamedTables() bool {
	return slices.ContainsFunc(t.routes, func(r route) bool { return !r.isNamed() })
}

func (t *target) planRebuild() rebuild {
	s, b := t.sink, rebuild{tables: []iceberg.Name{t.Name}}
	known, unvisited := s.knownTables(), maps.Clone(s.topics)
	for i := 0; i < len(b.tables); i++ {
		name, open := b.tables[i], s.targets[b.tables[i]]
		for _, from := range unvisited {
			feeds := slices.Contains(known[from.name], name)
			if !feeds && open != nil && slices.Contains(open.topics, from.name) {
				_, feeds = from.routeTo(name)
			}
			if !feeds { // the table may have been dropped since
				mayHave, isCertain := s.hasFed(from, name)
				feeds = isCertain || mayHave && name == t.Name
			}
			if !feeds {
				continue
			}
			delete(unvisited, from.name)
			b.topics, b.isPartial = append(b.topics, from.name), b.isPartial || from.hasUnnamedTables()
			for _, other := range known[from.name] {
				if !slices.Contains(b.tables, other) {
					b.tables = append(b.tables, other)
				}
			}
		}
	}
	if b.topics == nil { // a reset without a topic would cover all
		b.topics = slices.DeleteFunc(slices.Clone(t.topics), func(name string) bool { return s.topics[name] == nil })
	}
	slices.Sort(b.topics)
	slices.SortFunc(b.tables[1:], compareNames)
	if len(b.tables) > maxAdvisedTables {
		b.tables, b.isPartial = b.tables[:maxAdvisedTables], true
	}
	return b
}

// otherRemedy returns a sentence with a way to go on that builds no table again, if there is one.
func (t *target) otherRemedy(cause *table.Unusable) string {
	switch cause {
	case errMissing, errGoneBack, table.ErrDropped:
		return "To go on without those rows, stop the connector, set its offsets unchanged, and resume it. "
	case table.ErrRolledBack:
		return fmt.Sprintf("To undo that, make snapshot %d the current one again, and restart the task. ", t.Ledger.Snapshot)
	}
	return ""
}

func (t *target) rebuildAdvice() string {
	b, own := t.planRebuild(), "drop the table in its catalog"
	if t.sink.router.builtIn {
		own = t.sink.removalOf(b.tables[:1])
	}
	remove := "if the table exists, " + own
	if !t.sink.task.Config.Bool(keyDynamic) {
		remove += ", or keep it and set another name in " + keyTables
	}
	if others := b.tables[1:]; len(others) > 0 {
		remove += "; since the same topics feed other tables, which would get their records twice, also " + t.sink.removalOf(others) +
			", as far as they exist"
	}
	if b.isPartial {
		remove += "; remove any further table " + t.sink.fedByTopics()
	}
	return "To build it again " + t.sink.rebuildSteps(remove, b.topics)
}

// fedByTopics follows the word "table" in the advice.
func (s *sink) fedByTopics() string {
	hint := ""
	if s.router.builtIn {
		hint = " (`millstream iceberg ls` lists them)"
	}
	return "that these topics feed" + hint + ", or it gets its records twice, and reset its other topics too"
}

// rebuildSteps takes the words for the removal of the tables.
func (s *sink) rebuildSteps(remove string, topics []string) string {
	reset := ""
	for _, topic := range topics {
		reset += " --topic " + topic
	}
	return fmt.Sprintf("from what the topics have, run `millstream connect stop %s`; %s; then run "+
		"`millstream connect offsets %[1]s --reset%[3]s --yes` and `millstream connect resume %[1]s`", s.task.Connector, remove, reset)
}

func (s *sink) removalOf(names []iceberg.Name) string {
	each := make([]string, len(names))
	for i, name := range names {
		if each[i] = fmt.Sprintf("%q", name); s.router.builtIn {
			each[i] = "`millstream iceberg rm " + capturestate.ShellWord(name.String()) + " --yes`"
		}
	}
	if s.router.builtIn {
		return "run " + strings.Join(each, ", ")
	}
	return "drop " + strings.Join(each, ", ") + " in the catalog"
}
