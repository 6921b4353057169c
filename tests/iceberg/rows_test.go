//go:build integration

package iceberg

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/tests/lakereaders"
)

// row has values in the form of package lakereaders.
type row = map[string]any

// ownColumns are those that the sink adds.
var ownColumns = []string{"ms_partition", "ms_offset", "ms_timestamp", "ms_key", "ms_row_id"}

// withoutNulls removes null members, because a column appears only with its first value, and stays when its source drops it.
func withoutNulls(value any) any {
	switch value := value.(type) {
	case row:
		kept := row{}
		for name, member := range value {
			if member != nil {
				kept[name] = withoutNulls(member)
			}
		}
		return kept
	case []any:
		kept := make([]any, len(value))
		for i, element := range value {
			kept[i] = withoutNulls(element)
		}
		return kept
	}
	return value
}

func textOf(value any) string {
	text, _ := json.Marshal(value) // it came from JSON, or has only strings
	return string(text)
}

// differ compares two multisets of rows, without some columns.
func differ(want, got []row, ignored ...string) error {
	surplus, rows := map[string]int{}, map[string]row{}
	for sign, side := range map[int][]row{-1: want, 1: got} {
		for _, r := range side {
			r = withoutNulls(r).(row)
			maps.DeleteFunc(r, func(name string, _ any) bool { return slices.Contains(ignored, name) })
			text := textOf(r)
			surplus[text], rows[text] = surplus[text]+sign, r
		}
	}
	var missing, extra []row
	for _, text := range slices.Sorted(maps.Keys(surplus)) {
		if n := surplus[text]; n < 0 {
			missing = append(missing, rows[text])
		} else if n > 0 {
			extra = append(extra, rows[text])
		}
	}
	if missing == nil && extra == nil {
		return nil
	}
	return fmt.Errorf("%d rows, want %d; %d are missing and %d surplus:%s", len(got), len(want), len(missing), len(extra),
		examples(missing, extra))
}

// examples shows some rows. Of two with the same id, it shows the columns that differ.
func examples(missing, extra []row) string {
	const most = 10
	var text strings.Builder
	for _, want := range missing[:min(len(missing), most)] {
		at := slices.IndexFunc(extra, func(got row) bool { return want["id"] != nil && got["id"] == want["id"] })
		if at < 0 {
			fmt.Fprintf(&text, "\nmissing %.300s", textOf(want))
			continue
		}
		both := maps.Clone(want)
		maps.Copy(both, extra[at])
		for name := range both {
			if is, should := textOf(extra[at][name]), textOf(want[name]); is != should {
				fmt.Fprintf(&text, "\nid %v has %s = %.100s, want %.100s", want["id"], name, is, should)
			}
		}
		extra = slices.Delete(extra, at, at+1)
	}
	for _, got := range extra[:min(len(extra), most)] {
		fmt.Fprintf(&text, "\nsurplus %.300s", textOf(got))
	}
	return text.String()
}

func (w *world) compare(r *lakereaders.Reader, table, filter string, want []row, ignored ...string) error {
	got, err := r.Rows(w.sink, table, filter)
	if err == nil {
		err = differ(want, got, ignored...)
	}
	if err != nil {
		return fmt.Errorf("%s reads %s %.100s: %w", r.Name, table, filter, err)
	}
	return nil
}

// awaitRows waits until every reader has these rows.
func (w *world) awaitRows(table string, want []row, ignored ...string) {
	w.t.Helper()
	if len(want) == 0 {
		w.t.Fatalf("no row is expected in %s", table)
	}
	for _, r := range w.readers {
		w.await(func() error { return w.compare(r, table, "", want, ignored...) })
	}
}

// Goal: the negative control of differ. Method: each kind of wrong table.
func TestDifferFindsWrongRows(t *testing.T) {
	a, b := row{"id": "1", "tags": []any{"x", nil}}, row{"id": "2", "at": row{"x": "0"}}
	if err := differ([]row{a, b, b}, []row{b, {"id": "1", "tags": []any{"x", nil}, "new": nil, "own": "7"}, b}, "own"); err != nil {
		t.Error(err)
	}
	for fault, got := range map[string][]row{
		"a lost row":         {a, b},
		"a repeated row":     {a, b, b, b},
		"another repetition": {a, a, b},
		"a lost element":     {{"id": "1", "tags": []any{"x"}}, b, b},
		"a lost value":       {{"id": "1", "tags": nil}, b, b},
		"a changed member":   {a, b, {"id": "2", "at": row{"x": "-0"}}},
		"a surplus value":    {a, b, {"id": "2", "at": row{"x": "0"}, "more": ""}},
	} {
		if differ([]row{a, b, b}, got) == nil {
			t.Errorf("%s is not found", fault)
		}
	}
}
