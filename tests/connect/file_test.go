//go:build integration

package connect

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
)

// Three files that grow become a topic, and that becomes files again, which are rolled.
var _ = scenario("file", func(t *testing.T, w *world) {
	w.topic(t, "file-lines")
	n := 0
	w.underKills(t, func(step int) {
		if err := appendNumbers(filepath.Join(w.files, fmt.Sprintf("in-%d.txt", step%3)), n, 100); err != nil {
			t.Fatal(err)
		}
		n += 100
	},
		settings{
			"name": "file-source", "connector.class": "file-source", "file": "in-*.txt", "topic": "file-lines", "tasks.max": "2",
			"last.line.after.ms": "1h",
		},
		settings{
			"name": "file-sink", "connector.class": "file-sink", "file": "out/${topic}-${partition}.txt", "topics": "file-lines",
			"tasks.max": "2", "roll.bytes": "20000",
		})
	exactlyOnce(t, n, func() []int { return w.numbers(t, "file-lines", n) })
	var last []int
	exactlyOnce(t, n, func() []int { // files that are rolled while they are read may be seen twice: two reads have to agree
		before := len(last)
		last = numbersIn(filepath.Join(w.files, "out", "file-*.txt"))
		if len(last) != before {
			return nil
		}
		return last
	})
})

// Goal: a row that no topic accepts blocks its own file only, the status names it, and the file continues when the row is gone.
// Method: a real node and two files; the one with the row is replaced by a copy without it.
func TestFileWithALongRow(t *testing.T) {
	w := newWorld(t)
	w.topic(t, "rows")
	write := func(name, text string) {
		hidden := filepath.Join(w.files, ".new")
		if err := errors.Join(os.WriteFile(hidden, []byte(text), 0o644), os.Rename(hidden, filepath.Join(w.files, name))); err != nil {
			t.Fatal(err)
		}
	}
	warns := func() bool {
		_, status := w.call("GET", "/connectors/rows/status", nil)
		return strings.Contains(string(status), "a.txt is not read from byte 2 on")
	}
	write("a.txt", "0\n"+strings.Repeat("x", 11<<20)+"\n2\n")
	w.create(t, settings{"name": "rows", "connector.class": "file-source", "file": "*.txt", "topic": "rows"})
	await(t, warns, "the warning")
	write("b.txt", "1\n")
	exactlyOnce(t, 2, func() []int { return w.numbers(t, "rows", 2) })
	write("a.txt", "0\n2\n")
	exactlyOnce(t, 3, func() []int { return w.numbers(t, "rows", 3) })
	await(t, func() bool { return !warns() }, "the end of the warning")
}

func numbersIn(pattern string) (all []int) {
	names, _ := filepath.Glob(pattern)
	for _, name := range names {
		text, _ := os.ReadFile(name)
		for line := range strings.Lines(string(text)) {
			if i, err := strconv.Atoi(strings.TrimSuffix(line, "\n")); err == nil && strings.HasSuffix(line, "\n") {
				all = append(all, i)
			}
		}
	}
	return all
}

// The generator's keys spread its records over the partitions.
var _ = scenario("generator", func(t *testing.T, w *world) {
	n := 2000 * (*kills + 1)
	w.underKills(t, nil, settings{
		"name": "generator", "connector.class": "generator", "topic": "generator", "key.field": "customer", "rate": "3000",
		"count": fmt.Sprint(n),
	})
	exactlyOnce(t, n, func() (ids []int) {
		for _, r := range w.records(t, "generator", n) {
			order := struct{ ID int }{-1}
			_ = json.Unmarshal(r.Value, &order)
			ids = append(ids, order.ID)
		}
		return ids
	})
})
