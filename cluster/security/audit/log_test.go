package audit

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// written has a log take what note gives it, runs it until a period is over, and returns what was written and counted as dropped.
// The first refuse writes fail.
func written(t *testing.T, refuse int, note func(*Log)) (records []Record, dropped int) {
	synctest.Test(t, func(t *testing.T) {
		l := New(Options{Now: time.Now, Dropped: func(n int) { dropped += n }})
		note(l)
		ctx, cancel := context.WithTimeout(t.Context(), period+time.Second)
		defer cancel()
		l.Run(ctx, 7, func(texts [][]byte) int {
			if refuse--; refuse >= 0 {
				return len(texts)
			}
			for _, text := range texts {
				var r Record
				if err := json.Unmarshal(text, &r); err != nil || r.Member != 7 || r.Time.IsZero() {
					t.Errorf("%s: %v", text, err)
				}
				records = append(records, r)
			}
			return 0
		})
	})
	return records, dropped
}

// Goal: repeats cost one more record, and changes are never folded. Method: the same denial from many ports, the same change
// twice.
func TestRepeatsAreCounted(t *testing.T) {
	records, dropped := written(t, 0, func(l *Log) {
		for port := range 100 {
			l.Note(Event{Kind: Denied, User: "orders", Remote: fmt.Sprintf("10.0.0.1:%d", 5000+port), Name: "pay", Detail: "no rule"})
		}
		l.Note(Event{Kind: Changed, User: "admin", Name: "pay"})
		l.Note(Event{Kind: Changed, User: "admin", Name: "pay"})
	})
	var got []string
	for _, r := range records {
		got = append(got, fmt.Sprint(r.Kind, " ", r.Remote, " ", r.Repeats))
	}
	want := []string{"denied 10.0.0.1:5000 0", "changed  0", "changed  0", "denied 10.0.0.1 99"}
	if !slices.Equal(got, want) || dropped != 0 {
		t.Errorf("%q, %d dropped; want %q", got, dropped, want)
	}
}

// Goal: a flood hides neither the events of others nor its own size. Method: one user is rejected under ever new names, and an
// address fails to authenticate as somebody else, before that one authenticates and changes something.
func TestFloodCostsItsSource(t *testing.T) {
	const flood = 3 * maxPerSource
	records, dropped := written(t, 0, func(l *Log) {
		for i := range flood {
			l.Note(Event{Kind: Denied, User: "noisy", Name: fmt.Sprint(i)})
			l.Note(Event{Kind: LoginFailed, User: "admin", Remote: "10.0.0.1:1", ClientID: fmt.Sprint(i)})
		}
		l.Note(Event{Kind: Login, User: "admin", Remote: "10.0.0.2:1"})
		l.Note(Event{Kind: Changed, User: "admin"})
	})
	count := map[Kind]int{}
	for _, r := range records {
		count[r.Kind] += max(1, r.Count)
	}
	if want := 2 * (flood - maxPerSource); count[Login] != 1 || count[Changed] != 1 || count[Dropped] != want || dropped != want {
		t.Errorf("%v, %d dropped; want the login, the change and %d dropped", count, dropped, want)
	}
}

// Goal: what waits is bounded, and what is not written is told. Method: more long changes than the queue takes, and a write that fails.
func TestLossIsTold(t *testing.T) {
	const changes = 2 * queueBytes / detailBytes
	records, dropped := written(t, 1, func(l *Log) {
		for range changes {
			l.Note(Event{Kind: Changed, Detail: strings.Repeat("é", detailBytes)})
		}
		if l.changes.bytes > queueBytes || len(l.changes.records[0].Detail) > detailBytes+len("…") {
			t.Errorf("%d bytes wait, %d in one detail", l.changes.bytes, len(l.changes.records[0].Detail))
		}
	})
	if len(records) != 1 || records[0].Kind != Dropped || records[0].Count != changes || dropped != changes {
		t.Errorf("%v, %d dropped; want one record of %d dropped", records, dropped, changes)
	}
}
