package file

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/text/encoding/unicode"

	"github.com/millstream-io/millstream/tests/integration"
	"github.com/millstream-io/millstream/topology/connect"
)

// history is a source whose files change, with a clock that the test moves.
type history struct {
	*folder
	positions map[string]connect.Position
	source    *source
	restarts  bool // before each look
	now       time.Time
}

// inBothWays runs a history in one task attempt, and with a new task attempt for each look.
func inBothWays(t *testing.T, more string, run func(h *history)) {
	for name, restarts := range map[string]bool{"one life": false, "restarts": true} {
		t.Run(name, func(t *testing.T) {
			h := &history{
				folder: newFolder(t, Source(), settings(more)), positions: map[string]connect.Position{}, restarts: restarts, now: time.Now(),
			}
			h.task.Now = func() time.Time { return h.now }
			t.Cleanup(h.stop)
			run(h)
		})
	}
}

func (h *history) stop() {
	if h.source != nil {
		h.must(h.source.Close())
		h.source = nil
	}
}

func (h *history) look() ([]string, []connect.Record) {
	h.t.Helper()
	if h.restarts {
		h.stop()
	}
	if h.source == nil {
		h.source = h.open(h.positions)
	}
	return h.readAll(h.source, h.positions)
}

// after lets time pass, and expects what a look shows then.
func (h *history) after(d time.Duration, want ...string) []connect.Record {
	h.t.Helper()
	h.now = h.now.Add(d)
	got, all := h.look()
	h.expect(got, want...)
	return all
}

func (h *history) touch(name string) {
	h.now = h.now.Add(time.Millisecond)
	h.must(os.Chtimes(h.path(name), h.now, h.now))
}

func (h *history) grow(text string) {
	h.add("in", text)
	h.touch("in")
}

func (h *history) rewrite(name, text string) {
	h.must(os.WriteFile(h.path(name), []byte(text), 0o644))
	h.touch(name)
}

func (h *history) replace(name, text string) {
	h.rewrite(".new", text)
	h.must(os.Rename(h.path(".new"), h.path(name)))
}

// Goal: with the default settings an upload that stalls in a row gives that row whole. Method: a stall of seven seconds.
func TestStalledUpload(t *testing.T) {
	inBothWays(t, "last.line.after.ms=", func(h *history) {
		h.grow("n,sum\n1,5.00\n2,34")
		h.after(7*time.Second, objects("n|sum", "1|5.00")...)
		h.grow("00.00\n3,1.00")
		h.after(0, objects("n|sum", "2|3400.00")...)
		h.after(time.Minute, objects("n|sum", "3|1.00")...)
	})
}

// Goal: a row that is known to be unfinished is not read, however long it stalls. Method: files that are cut in two.
func TestUnfinishedRowWaits(t *testing.T) {
	for name, c := range map[string]struct{ settings, first, rest, warning, want string }{
		"too few cells": {"", "a,b,c\n1,2", "2,3\n", "in is not read from byte 6 on", objects("a|b|c", "1|22|3")[0]},
		"in a quote":    {"", "a,b\n1,\"x\n2,y\n", "z\"\n", "quote is not closed", objects("a|b", "1|x\n2,y\nz")[0]},
		"in the header": {"", "a,b", "c\n1,2\n", "", objects("a|bc", "1|2")[0]},
		"after a title": {"", "Report\n", "a,b\n1,2\n", "", objects("a|b", "1|2")[0]},
		"JSON line":     {"format=json", `{"a":1`, "2}\n", "does not end", `{"a":12}`},
		"JSON array":    {"format=json", "[12", "34]", "does not end", "1234"},
		"JSON, hanging": {"format=json", "{\"a\":1,\n", " \"b\":2}\n", "does not end", `{"a":1,"b":2}`},
	} {
		t.Run(name, func(t *testing.T) {
			inBothWays(t, c.settings, func(h *history) {
				if h.grow(c.first); c.warning == "" {
					h.after(time.Hour)
				} else {
					h.after(time.Hour, "warning: "+c.warning)
				}
				h.grow(c.rest)
				h.after(0, c.want)
			})
		})
	}
}

// Goal: a row that grows after it was read is a dead letter with all of the row, and its rest is no new row. Method: each format.
func TestRowGrows(t *testing.T) {
	wide := func(s string) string { return utf16Of(s, unicode.LittleEndian, unicode.IgnoreBOM) }
	for name, c := range map[string]struct{ settings, first, rest, read, whole, next string }{
		"csv":          {"", "a,b\n1,12", "50\n2,7\n", `{"a":"1","b":"12"}`, "1,1250", `{"a":"2","b":"7"}`},
		"csv, quoted":  {"", "a,b\n1,\"x\n\"", "\"\ny\"\r\n2,7\n", `{"a":"1","b":"x\n"}`, "1,\"x\n\"\"\ny\"", `{"a":"2","b":"7"}`},
		"lines":        {"format=lines", "ab", "c\nd\n", "ab", "abc", "d"},
		"lines, wide":  {"format=lines", wide("ab"), wide("c\nd\n"), "ab", "abc", "d"},
		"JSON numbers": {"format=json", "1", "2\n3\n", "1", "12", "3"},
	} {
		t.Run(name, func(t *testing.T) {
			inBothWays(t, c.settings, func(h *history) {
				h.grow(c.first)
				h.after(0, c.read)
				h.grow(c.rest)
				if got := h.after(0, "bad: has grown", c.next)[0].Value.Tree; fmt.Sprintf("%s", got) != c.whole {
					h.t.Errorf("the dead letter has %q, want %q", got, c.whole)
				}
			})
		})
	}
	inBothWays(t, "", func(h *history) {
		h.grow("a,b\n1,2")
		h.after(0, `{"a":"1","b":"2"}`)
		for _, piece := range []string{"3", "4"} {
			h.grow(piece)
			h.after(0, "bad: has grown")
		}
		h.grow("\r")
		h.after(0)
		h.grow("\n5,6\r\n")
		h.after(0, `{"a":"5","b":"6"}`)
	})
}

// Goal: a row that was read without its line end is not read again after a crash, and is a dead letter if it has grown.
// Method: a task attempt that is told of that record as written, after the stored source offset.
func TestRowGrowsOverACrash(t *testing.T) {
	for rest, want := range map[string][]string{"\nd\n": {"d"}, "c\nd\n": {"bad: has grown", "d"}} {
		f, positions := newFolder(t, Source(), settings("format=lines")), map[string]connect.Position{}
		f.add("in", "a\n")
		f.drain(positions)
		f.add("in", "b")
		_, all := f.drain(maps.Clone(positions))
		f.add("in", rest)
		s := Source().Source(f.task).(*source)
		f.must(s.Open(t.Context(), connect.Resume{Positions: maps.Clone(positions), Written: []connect.Position{all[0].Position}}))
		got, _ := f.readAll(s, positions)
		f.must(s.Close())
		f.expect(got, want...)
	}
}

// prices is a file of n rows, of which the one in the middle has a price of its own.
func prices(n, width int, middle string) (text string, want []string) {
	var rows []string
	for i := range n {
		rows = append(rows, fmt.Sprintf("%d|%s|1.00", i, strings.Repeat("x", width)))
	}
	rows[n/2] = strings.TrimSuffix(rows[n/2], "1.00") + middle
	return "n,item,price\n" + strings.ReplaceAll(strings.Join(rows, "\n"), "|", ",") + "\n", objects("n|item|price", rows...)
}

// Goal: a file that differs in its middle only is a new file. Method: moved there and written in place, with and without another row,
// small and larger than one step of a check.
func TestReplacedFile(t *testing.T) {
	integration.Slow(t)
	for _, width := range []int{20, checkBytes / 190} {
		inBothWays(t, "", func(h *history) {
			for i, write := range []func(name, text string){h.replace, h.replace, h.rewrite, h.replace, h.rewrite} {
				text, want := prices(200, width, fmt.Sprintf("%d.25", i))
				for range max(0, i-2) {
					text, want = text+"9,y,2\n", append(want, objects("n|item|price", "9|y|2")...)
				}
				write("in", text)
				h.after(time.Minute, want...)
			}
		})
	}
}

// Goal: a change in a large file that has just been checked is found later, and growth alone repeats nothing. Method: the test's clock.
func TestLargeFileIsCheckedLater(t *testing.T) {
	inBothWays(t, "", func(h *history) {
		text, want := prices(30, smallBytes/10, "1.00")
		h.rewrite("in", text)
		h.after(0, want...)
		for range 3 {
			h.grow("9,y,2\n")
			h.after(0, objects("n|item|price", "9|y|2")...)
		}
		h.after(time.Minute)
		text, want = prices(30, smallBytes/10, "2.00")
		h.rewrite("in", text+strings.Repeat("9,y,2\n", 3))
		got, _ := h.look()
		h.now = h.now.Add(time.Minute)
		later, _ := h.look()
		h.expect(append(got, later...), append(want, objects("n|item|price", "9|y|2", "9|y|2", "9|y|2")...)...)
	})
}

// Goal: the same bytes are the same file. Method: a new time, a new inode, a copy that is seen while it is written, and a similar
// file beside it whose last row must not be taken for the rest of a rotated one.
func TestUnchangedFile(t *testing.T) {
	inBothWays(t, "last.line.after.ms=", func(h *history) {
		text, want := prices(200, 20, "1.00")
		h.rewrite("in", text)
		h.after(0, want...)
		h.touch("in")
		h.after(time.Minute)
		h.replace("in", text)
		h.after(time.Minute)
		for _, n := range []int{0, 100, 3000, len(text)} {
			h.rewrite("in", text[:n])
			h.after(time.Second)
		}
		h.grow("9,y,2\n")
		h.after(time.Minute, objects("n|item|price", "9|y|2")...)

		other, _ := prices(200, 20, "2.00")
		h.rewrite("in.other", other+"9,y,2\n8,z,3\n")
		h.replace("in", "n\n1\n")
		h.after(time.Minute, `{"n":"1"}`)
	})
}

// Goal: a file waits before a row that no topic takes, other files continue, and so does it when the row is gone. Method: rows
// above the limit of topics and above that of the reader; then the file is rotated, and corrected.
func TestLongRowHoldsItsFile(t *testing.T) {
	for _, size := range []int{11 << 20, maxRowBytes + 1} {
		inBothWays(t, "format=lines file=i?", func(h *history) {
			h.grow("a\n" + strings.Repeat("x", size) + "\nb\n")
			h.add("it", "c\n")
			h.after(0, "a", "c", "warning: in is not read from byte 2 on: the row there has more than 10 MiB, which no topic takes: shorten")
			if at := h.positions["in"].At[1]; at != 2 {
				h.t.Fatalf("the offset is %d", at)
			}
			h.must(os.Rename(h.path("in"), h.path("in.1")))
			h.grow("d\n")
			h.after(time.Hour, "warning: in.1 is not read from byte 2 on")
			h.replace("in.1", "a\nb\n")
			h.after(0, "b", "d")
		})
	}
}

// Goal: a rejected file is one dead letter, and is read once the settings fit it. Method: it grows; then a setting changes.
func TestRefusedFile(t *testing.T) {
	inBothWays(t, "", func(h *history) {
		h.grow("1,a\n2,b\n")
		h.after(0, "bad: it is read from its start when the settings fit it")
		h.grow("3,c\n")
		h.after(time.Minute)
		h.stop()
		h.task.Config["csv.columns"] = "n,s"
		h.after(0, objects("n|s", "1|a", "2|b", "3|c")...)
		h.after(time.Minute)
	})
}

// Goal: a restart does not change how a file is read. Method: later rows that would tell another header.
func TestLayoutStays(t *testing.T) {
	inBothWays(t, "", func(h *history) {
		h.grow("a,b\n1,2\n")
		h.after(0, objects("a|b", "1|2")...)
		h.grow("x,y,z\n3,4,5\n6,7,8\n9,0\n")
		h.after(0, append(slices.Repeat([]string{"bad: 3 cells"}, 3), objects("a|b", "9|0")...)...)
	})
}

// Goal: offsets of release 0.2.0 continue, and that release can read ours. Method: notes cut down to its four numbers.
func TestFormerOffsets(t *testing.T) {
	downgrade := func(h *history) {
		h.stop()
		p, old := h.positions["in"], cursor{}
		_, err := fmt.Sscanf(p.Note, "%d %08x %08x %d", &old.probes.end, &old.probes.head, &old.probes.tail, &old.inode)
		h.must(err)
		p.Note = old.position().Note
		h.positions["in"] = p
	}
	inBothWays(t, "", func(h *history) {
		text, want := prices(200, 20, "1.00")
		h.grow(text)
		h.after(0, want...)
		downgrade(h)
		h.after(0)
		text, want = prices(200, 20, "2.00")
		h.replace("in", strings.TrimSuffix(text, "\n"))
		h.grow("\n9,y,2")
		h.after(0, append(want, objects("n|item|price", "9|y|2")...)...)
		downgrade(h)
		h.grow("5\n8,z,3\n")
		h.after(0, "bad: has grown", objects("n|item|price", "8|z|3")[0])
	})
	inBothWays(t, "csv.header.row=1", func(h *history) {
		h.grow("s,7\na,1\n")
		h.after(0, `{"s":"a","7":"1"}`)
		downgrade(h)
		delete(h.task.Config, "csv.header.row")
		h.grow("b,2\n")
		h.after(0, `{"s":"b","7":"2"}`, "warning: in is read as it was begun")
	})
}
