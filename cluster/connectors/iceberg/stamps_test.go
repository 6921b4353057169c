package iceberg

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/internal/history"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

// feed gives each of so many tables a row, a second apart.
func (a *attempt) feed(tables, n int) {
	for i := range tables {
		a.w.now = a.w.now.Add(time.Second)
		a.deliver(a.w.routedRow(0, n, fmt.Sprint("t", i)))
	}
}

// Goal: a table that has no receipt left warns when it goes back, idle or not, and again the next time. The others do not.
func TestTableWithoutReceiptGoesBack(t *testing.T) {
	w, router, accepted := newWorld(t), exprRouter("value.to"), "none"
	a := w.start(router...)
	a.feed(15, 0)
	for round := range 2 {
		earlier := w.tables[tableNamed("t0")]
		a.feed(15, round+1)
		w.tables[tableNamed("t0")] = earlier
		settings := append([]string{keyDismissed, accepted}, router...)
		a = a.restart(settings...)
		a.expectWarning(`"test.t0" lacks records`)
		a.deliver(w.routedRow(1, 9, "t0"))
		_, id, _ := strings.Cut(a.restart(settings...).expectOf("t0", "has gone back"), " add ")
		accepted += "," + id[:min(len(id), 8)]
		a = a.restart(append(settings, keyDismissed, accepted)...)
		a.expectWarning("")
	}
}

// Goal: after a whole catalog has gone back and the user has accepted that, each table that lacks rows warns.
func TestAllTablesGoBack(t *testing.T) {
	w, router := newWorld(t), exprRouter("value.to")
	a := w.start(router...)
	a.feed(15, 0)
	earlier := maps.Clone(w.tables)
	a.feed(14, 1)
	w.tables = earlier
	w.setOffsetsUnchanged()
	a = a.restart(router...)
	for i := range 14 {
		a.expectOf(fmt.Sprint("t", i), "has gone back")
	}
	a.expectOf("t14", "")
}

// Goal: the newest stamps are kept exactly, and the status says if others had no room. Method: seeded commits, up to a day apart.
func TestStampsWithoutRoomWarn(t *testing.T) {
	for tables, warns := range map[int]bool{135: false, 200: true, 1000: true} {
		random, text, stamp := rand.New(rand.NewPCG(1, uint64(tables))), "", int64(1_800_000_000_000)
		var all []int64
		for i := range tables {
			stamp += 1 + random.Int64N(24*3600*1000)
			text, all = withReceipt(text, receipt{Namespace: "test", Table: fmt.Sprint("t", i), Stamp: stamp}, true), append(all, stamp)
		}
		s := &sink{receipts: map[connect.Partition]string{{}: text}}
		for i, want := range all {
			if got := s.lastStamp(tableNamed(fmt.Sprint("t", i))); got != want && (got != 0 || !warns) {
				t.Fatalf("table %d of %d has the stamp %d, want %d", i, tables, got, want)
			}
		}
		if s.env.External = true; (s.uncheckedWarnings() != nil) != warns || len(text) > history.MaxReceiptBytes {
			t.Errorf("%d tables: %d bytes, %q", tables, len(text), s.uncheckedWarnings())
		}
	}
}

// Goal: any text parses, and keeps its size when it gets a stamp. Method: fuzzing.
func FuzzStamps(f *testing.F) {
	f.Add(withStamp(withTable("", orders), orders, 5), int64(7))
	f.Fuzz(func(t *testing.T, text string, stamp int64) {
		if next := withStamp(withTable(text, orders), orders, stamp); len(next) > maxRosterBytes && len(text) <= maxHashesBytes {
			t.Errorf("it has %d bytes", len(next))
		}
	})
}

// Goal: after a second start from one snapshot, the sink reports all offsets of the table, so that the runner warns. It skips none of them.
func TestTableOfLaterBranch(t *testing.T) {
	w, p := newWorld(t), connect.Partition{Topic: "orders"}
	w.reading += history.Branch{}.Fork(1, "first start").String()
	w.start().deliver(w.routedRow(0, 1, "orders"), w.routedRow(0, 2, "orders"), w.routedRow(0, 3, "orders"))
	for branch, want := range map[history.Branch]record.Offset{{}: 3, history.Branch{}.Fork(1, "second start"): 1} {
		w.reading = "a" + branch.String()
		a := w.start()
		ends, err := a.Remembered(t.Context(), nil)
		if must(t, err); ends[p] != want || a.targets[orders].progress[p].next != 1 {
			t.Errorf("in the branch %q it remembers %d, want %d", branch, ends[p], want)
		}
	}
}
