package iceberg

// The sink warns of the tables that it has left behind, and so does the worker for a sink without a topic, which no task opens. Both
// use these texts and IDs, so that a table is accepted only once.

import (
	"fmt"
	"hash/crc32"
	"slices"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/cluster/internal/capturestate"
)

// KeyDismissed is the sink's setting with the IDs of the warnings that the user has accepted.
const KeyDismissed = "warnings.dismissed"

const (
	// maxLeftWarnings is the most tables of one certainty that have a warning each. More share one.
	maxLeftWarnings = 20
	// maxSharedIDs bounds a shared warning. The remaining tables warn once those IDs are accepted.
	maxSharedIDs = 500
)

// WhyUncertain is the Why of a table that may also be idle.
const WhyUncertain = "may no longer be written: it has got no record since the settings that choose the tables have changed"

const whyUnread = "is no longer written, because topic "

// WhyUnread returns the Why of a table none of whose topics the sink reads.
func WhyUnread(topics []string) string {
	return fmt.Sprintf(whyUnread+"%.300s is deleted, or the sink no longer reads it", strings.Join(topics, ", "))
}

// WarningID returns the ID of the sink's warning about a subject.
func WarningID(subject string) string {
	return fmt.Sprintf("%08x", crc32.ChecksumIEEE([]byte(subject)))
}

// LeftTable is a table that its sink no longer writes, or may not.
type LeftTable struct {
	Name       Name
	UUID       string
	NewestMs   int64  // its PropertyNewest: an acceptance does not cover that it is left behind again after later records
	Why        string // continues a sentence that begins with the table
	Change     string // identifies the former and the present routing, if their difference has left it behind
	IsExternal bool
}

// IsAccepted reports whether the elements of KeyDismissed have the table's own ID, or one that a shared warning has given for it.
func (t LeftTable) IsAccepted(dismissed []string) bool {
	own, cause := t.id(), t.cause()
	return slices.ContainsFunc(dismissed, func(id string) bool {
		if rest, isShared := strings.CutPrefix(id, cause); isShared {
			newestMs, err := strconv.ParseInt(rest, 10, 64)
			return err == nil && t.NewestMs <= newestMs
		}
		return id == own
	})
}

// LeftWarnings returns the warnings about tables that are not accepted, in their order.
func LeftWarnings(connector string, tables []LeftTable) []string {
	var certain, uncertain []LeftTable
	for _, t := range tables {
		if t.Why == WhyUncertain {
			uncertain = append(uncertain, t)
		} else {
			certain = append(certain, t)
		}
	}
	return append(certainWarnings(connector, certain), uncertainWarnings(uncertain)...)
}

func certainWarnings(connector string, tables []LeftTable) (all []string) {
	if len(tables) > maxLeftWarnings {
		return []string{fmt.Sprintf("%d tables are left behind by the sink's topics or settings, so their readers get no new rows. If you "+
			"point the sink at them again, they lack any records that it has passed meanwhile, until you build them again. If no reader needs "+
			"their rows, remove each; for the first, %s. To keep them as they are, %s",
			len(tables), tables[0].removalAdvice(connector), sharedAdvice(tables))}
	}
	for _, t := range tables {
		back := "If you point the sink at it again, it lacks the records that the sink has passed meanwhile, until you build it again"
		if strings.HasPrefix(t.Why, whyUnread) { // the offsets of its topics stand still
			back = "It continues if the sink reads its topics again"
		}
		all = append(all, fmt.Sprintf("table %q %s. Its readers get no new rows. %s. If no reader needs its rows, which a newer table may "+
			"lack, %s; to keep it as it is, add %s to %s", t.Name, t.Why, back, t.removalAdvice(connector), t.id(), KeyDismissed))
	}
	return all
}

// uncertainWarnings does not advise a removal, since a record may still need the table.
func uncertainWarnings(tables []LeftTable) (all []string) {
	if len(tables) > maxLeftWarnings {
		return []string{fmt.Sprintf("%d tables may no longer be written: they have got no record since the settings that choose the tables "+
			"have changed. One that is only idle leaves this warning with its next record. Any other gets no new rows unless you undo that "+
			"change, and may then lack the records in between. To accept either, %s", len(tables), sharedAdvice(tables))}
	}
	for _, t := range tables {
		all = append(all, fmt.Sprintf("table %q %s. If it is only idle, its next record ends this warning. Otherwise it gets no new rows "+
			"unless you undo that change, and may then lack the records in between. To accept either, add %s to %s",
			t.Name, t.Why, t.id(), KeyDismissed))
	}
	return all
}

// sharedAdvice has an ID for each cause, with the time of the newest record that it accepts. So an ID stays valid when some of its tables
// are written or removed, and covers no table that another change, or the same one after later records, leaves behind.
func sharedAdvice(tables []LeftTable) string {
	var ids, names []string
	byCause := map[string][]int64{}
	for _, t := range tables {
		byCause[t.cause()], names = append(byCause[t.cause()], t.NewestMs), append(names, t.Name.String())
	}
	for _, t := range tables {
		if newest := byCause[t.cause()]; len(newest) == 1 {
			ids = append(ids, t.id())
		} else if newest != nil {
			ids = append(ids, t.cause()+strconv.FormatInt(slices.Max(newest), 10))
		}
		delete(byCause, t.cause())
	}
	return fmt.Sprintf("add %s to %s. They are %.800s", strings.Join(ids[:min(len(ids), maxSharedIDs)], ","), KeyDismissed,
		strings.Join(names, ", "))
}

// id depends on the certainty, since a user who accepts an idle table has not accepted that it is left behind.
func (t LeftTable) id() string {
	if t.Why == WhyUncertain {
		return WarningID(fmt.Sprintf("idle %s%d", t.UUID, t.NewestMs))
	}
	return WarningID(fmt.Sprintf("left %s%d", t.UUID, t.NewestMs))
}

// cause is how a shared ID begins.
func (t LeftTable) cause() string { return WarningID(t.Why+t.Change) + "-" }

func (t LeftTable) removalAdvice(connector string) string {
	if t.IsExternal {
		return "drop the table in its catalog"
	}
	return fmt.Sprintf("run `millstream connect stop %s`, `millstream iceberg rm %s --yes` and `millstream connect resume %[1]s`",
		connector, capturestate.ShellWord(t.Name.String()))
}
