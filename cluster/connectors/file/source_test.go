package file

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/text/encoding/unicode"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/connecttest"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// folder is a task with the files that it sees.
type folder struct {
	t    *testing.T
	task connect.Task
	dir  string

	reading string // that its sinks are reported of
}

func newFolder(t *testing.T, p connect.Plugin, c connect.Config) *folder {
	f := &folder{t: t, task: connecttest.Task(t, p, c)}
	root, err := f.task.Files()
	f.must(err)
	f.dir = root.Name()
	f.must(root.Close())
	return f
}

func (f *folder) must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f *folder) path(name string) string { return filepath.Join(f.dir, name) }

func (f *folder) add(name, text string) {
	file, err := os.OpenFile(f.path(name), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	f.must(err)
	_, err = file.WriteString(text)
	f.must(err)
	f.must(file.Close())
}

// drain is one task attempt that reads until nothing comes, and moves source offsets. It shows a bad record as "bad: why".
func (f *folder) drain(positions map[string]connect.Position) (shown []string, all []connect.Record) {
	f.t.Helper()
	s := f.open(positions)
	defer func() { f.must(s.Close()) }()
	return f.readAll(s, positions)
}

func (f *folder) open(positions map[string]connect.Position) *source {
	s := Source().Source(f.task).(*source)
	f.must(s.Open(f.t.Context(), connect.Resume{Positions: maps.Clone(positions)}))
	return s
}

// readAll is drain in a task attempt that continues. After the records it shows each warning as "warning: why".
func (f *folder) readAll(s *source, positions map[string]connect.Position) (shown []string, all []connect.Record) {
	f.t.Helper()
	for moved := true; moved; {
		moved = false
		f.must(s.beginRound())
		for _, c := range s.round {
			records, err := s.turn(c, nil)
			f.must(err)
			moved = moved || c.check != nil
			for _, r := range records {
				last := positions[r.Position.Where]
				if order := r.Position.At.Compare(last.At); order < 0 || order == 0 && (r.Topic != "" || r.Position == last) {
					f.t.Fatalf("%v follows %v", r.Position, last)
				}
				positions[r.Position.Where], moved = r.Position, true
				f.must(s.Acked(f.t.Context(), []connect.Position{r.Position}))
				if r.Bad != nil {
					shown, all = append(shown, "bad: "+r.Bad.Error()), append(all, r)
				} else if r.Topic != "" {
					shown, all = append(shown, string(data.AppendText(nil, r.Value))), append(all, r)
				}
			}
		}
		s.round = nil
	}
	for _, w := range s.Warnings() {
		shown = append(shown, "warning: "+w)
	}
	return shown, all
}

// expect compares what drain shows. Of a dead letter or a warning, a part of the text is enough.
func (f *folder) expect(got []string, want ...string) {
	f.t.Helper()
	if !slices.EqualFunc(got, want, func(got, want string) bool {
		kind, why, _ := strings.Cut(want, ": ")
		return got == want || (kind == "bad" || kind == "warning") && strings.HasPrefix(got, kind+": ") && strings.Contains(got, why)
	}) {
		f.t.Fatalf("got %d: %.300q, want %d: %.300q", len(got), got[:min(len(got), 9)], len(want), want[:min(len(want), 9)])
	}
}

// readsAs reads a file whole, and again from each source offset.
func (f *folder) readsAs(text string, want ...string) {
	f.t.Helper()
	f.add("in", text)
	got, all := f.drain(map[string]connect.Position{})
	f.expect(got, want...)
	for i, r := range all {
		if rest, _ := f.drain(map[string]connect.Position{"in": r.Position}); !slices.Equal(rest, got[i+1:]) {
			f.t.Errorf("behind record %d: %q", i, rest)
		}
	}
}

func utf16Of(text string, order unicode.Endianness, mark unicode.BOMPolicy) string {
	out, _ := unicode.UTF16(order, mark).NewEncoder().String(text)
	return out
}

// Goal: files as people save them are read right, or rejected with the cause, and the same rest comes after every record.
// Method: a table; each file is read whole, and again from each source offset.
func TestFormats(t *testing.T) {
	const table = "id,name\n1,Zoë 😀\n2,\"a, \"\"b\"\"\nc\"\n"
	rows := []string{`{"id":"1","name":"Zoë 😀"}`, `{"id":"2","name":"a, \"b\"\nc"}`}
	plain := []string{`{"id":"1","name":"a"}`, `{"id":"2","name":null}`}
	for name, c := range map[string]struct {
		format, encoding, text string
		want                   []string
	}{
		"lines":            {"lines", "", "a\r\n\nb", []string{"a", "", "b"}},
		"carriage return":  {"lines", "", "a\rb\r", []string{"a", "b"}},
		"windows-1252":     {"lines", "windows-1252", "\x80 caf\xe9\nb\n", []string{"€ café", "b"}},
		"not UTF-8":        {"lines", "", "caf\xe9\nb\n", []string{"bad: such as windows-1252", "b"}},
		"UTF-32":           {"lines", "", "\xff\xfe\x00\x00a\x00\x00\x00", []string{"bad: UTF-32"}},
		"gzip":             {"lines", "", "\x1f\x8babc\ndef\n", []string{"bad: gzip"}},
		"too long":         {"lines", "", "a\n" + strings.Repeat("x", maxRowBytes+9) + "\nb\n", []string{"a", "warning: from byte 2 on"}},
		"csv":              {"csv", "", table, rows},
		"mark":             {"csv", "", "\ufeff" + table, rows},
		"UTF-16":           {"csv", "", utf16Of(table, unicode.LittleEndian, unicode.UseBOM), rows},
		"UTF-16, no mark":  {"csv", "", utf16Of(table, unicode.BigEndian, unicode.IgnoreBOM), rows},
		"semicolons":       {"csv", "", "id;name\r\n1;a\r\n;\r\n\r\n2;", plain},
		"old Macintosh":    {"csv", "", "id,name\r1,Zoë 😀\r2,\"a, \"\"b\"\"\nc\"\r", rows},
		"return in a cell": {"csv", "", "\"a\rb\"\n1", []string{`{"a\rb":"1"}`}},
		"spaces":           {"csv", "", "id, name\n1, a\n2, \n", plain},
		"two headers":      {"csv", "", "A,,B\nid,name,x\n1,a,b\n", []string{"bad: csv.header.row"}},
		"sep":              {"csv", "", "sep=|\nid|name\n1|a\n2\n", plain},
		"title":            {"csv", "", "Report\t\n\nid\t name\t\n1\ta\t\nid\tname\n2\t\t\n", plain},
		"decimal commas":   {"csv", "", "a;b\n" + strings.Repeat("1,5;2,5\n", 4), slices.Repeat([]string{`{"a":"1,5","b":"2,5"}`}, 4)},
		"bars in cells": {
			"csv", "", "id,tags\n1,a|b|c|d\n2,e|f|g|h\n", []string{`{"id":"1","tags":"a|b|c|d"}`, `{"id":"2","tags":"e|f|g|h"}`},
		},
		"commas in titles":   {"csv", "", "Sales, May\nAnn, Oslo\na;b\n1;2,5\n1;2,5\n", slices.Repeat([]string{`{"a":"1","b":"2,5"}`}, 2)},
		"quoted header":      {"csv", "", `"a";"b"` + strings.Repeat("\n1,5;2,5", 30), slices.Repeat([]string{`{"a":"1,5","b":"2,5"}`}, 30)},
		"title at the right": {"csv", "", ",,May\nid,name,x\n1,a,b\n", []string{`{"id":"1","name":"a","x":"b"}`}},
		"rows end in comma":  {"csv", "", "id,name\n1,a,\n2,,\n", plain},
		"index, no name":     {"csv", "", ",a\n0,x\n1,y\n", []string{`{"column_1":"0","a":"x"}`, `{"column_1":"1","a":"y"}`}},
		"short header":       {"csv", "", "name,city\n1,a,b\n2,c,d\n", []string{"bad: csv.header.row"}},
		"title of two cells": {"csv", "", "Made,today\nid,name,x\n1,a,b\n", []string{`{"id":"1","name":"a","x":"b"}`}},
		"joined, with marks": {"csv", "", "\ufeffid,name\n1,a\n\ufeffid,name\n2,\n", plain},
		"one column":         {"csv", "", "id\n1\n2\n", []string{`{"id":"1"}`, `{"id":"2"}`}},
		"names twice":        {"csv", "", "a,,a\n1,2,3\n", []string{`{"a":"1","column_2":"2","a_3":"3"}`}},
		"open quote":         {"csv", "", "id,name\n0,\"x\n1,\"a\"\n2,\n", append([]string{"bad: quote"}, plain...)},
		"too many cells":     {"csv", "", "id,name\n1,a\n0,x,y\n2,\n", []string{plain[0], "bad: 3 cells", plain[1]}},
		"JSON lines":         {"json", "", "{\"a\":1}\r\n\r\n{\"a\":\n[2]", []string{`{"a":1}`, "bad: before byte", "[2]"}},
		"JSON array":         {"json", "", "\ufeff[\n {\"a\": \"]}\\\"\"},\n 2, [3]\n]\n", []string{`{"a":"]}\""}`, "2", "[3]"}},
		"array in a line":    {"json", "", `[{"a":1},2]`, []string{`{"a":1}`, "2"}},
		"spread objects":     {"json", "", "{\n \"a\": 1\n}\n{\n \"a\": 2\n}", []string{`{"a":1}`, `{"a":2}`}},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFolder(t, Source(), connect.Config{
				"file": "in", "topic": "t", "format": c.format, "encoding": c.encoding, "last.line.after.ms": "0",
			})
			f.readsAs(c.text, c.want...)
		})
	}
}

// Goal: the end of a line that was counted without it is no empty line. Method: a program that begins each line with the end of
// the one before, and a task attempt after each write.
func TestLateEndOfALine(t *testing.T) {
	f := newFolder(t, Source(), connect.Config{"file": "in", "topic": "t", "last.line.after.ms": "0"})
	positions := map[string]connect.Position{}
	var got []string
	for _, text := range []string{"a", "\nb", "\r\nc", "\n", "\nd\n"} {
		f.add("in", text)
		more, _ := f.drain(positions)
		got = append(got, more...)
	}
	if want := []string{"a", "b", "c", "", "d"}; !slices.Equal(got, want) {
		t.Fatalf("got %q, want %q", got, want)
	}
}

// Goal: a file that grows by any pieces, and is rotated in either way between task attempts, gives each line once and in order.
// Method: seeded histories; a task attempt after each step.
func TestGrowthAndRotation(t *testing.T) {
	for seed := range uint64(30) {
		random, positions := rand.New(rand.NewPCG(seed, 1)), map[string]connect.Position{}
		f := newFolder(t, Source(), connect.Config{"file": "app.log", "topic": "t", "last.line.after.ms": "1h"})
		var want, got []string
		attempt := func() {
			more, _ := f.drain(positions)
			got = append(got, more...)
		}
		for step := range 20 {
			var text string
			for range 2 + random.IntN(40) {
				want = append(want, fmt.Sprintf("line %d %s", len(want), strings.Repeat("é", random.IntN(40))))
				text += want[len(want)-1] + "\r\n"
			}
			cut := 9 + random.IntN(len(text)-9) // enough to tell it from the next file
			f.add("app.log", text[:cut])
			attempt()
			f.add("app.log", text[cut:])
			switch old := fmt.Sprint("app.log.", step); random.IntN(4) {
			case 0:
				f.must(os.Rename(f.path("app.log"), f.path(old)))
			case 1:
				f.add(old, f.text("app.log"))
				f.must(os.Truncate(f.path("app.log"), 0))
			case 2: // as an editor saves it
				f.add("new", f.text("app.log"))
				f.must(os.Rename(f.path("new"), f.path("app.log")))
			}
		}
		if attempt(); !slices.Equal(got, want) {
			t.Fatalf("seed %d: %d lines of %d, or others", seed, len(got), len(want))
		}
	}
}

// Goal: the setting says which row is the header.
// Method: a file with the names of groups above those of its columns.
func TestHeaderRow(t *testing.T) {
	f := newFolder(t, Source(), connect.Config{"file": "a.csv", "topic": "t", "format": "csv", "csv.header.row": "2"})
	f.add("a.csv", "A,,B\n\na,b,c\n1,2,3\n")
	if got, _ := f.drain(map[string]connect.Position{}); !slices.Equal(got, []string{`{"a":"1","b":"2","c":"3"}`}) {
		t.Fatal(got)
	}
}

// Goal: files that all begin with one header are told apart.
// Method: only the header is read; then the file gets a row and is rotated.
func TestRotationBehindAHeader(t *testing.T) {
	f, positions := newFolder(t, Source(), connect.Config{"file": "a.csv", "topic": "t", "format": "csv"}), map[string]connect.Position{}
	f.add("a.0.csv", "id\n0\n")
	f.add("a.csv", "id\n")
	f.drain(positions)
	f.add("a.csv", "1\n")
	f.must(os.Rename(f.path("a.csv"), f.path("a.1.csv")))
	f.add("a.csv", "id\n2\n")
	if got, _ := f.drain(positions); !slices.Equal(got, []string{`{"id":"1"}`, `{"id":"2"}`}) {
		t.Fatal(got)
	}
}

func (f *folder) text(name string) string {
	text, err := os.ReadFile(f.path(name))
	f.must(err)
	return string(text)
}

// Goal: no record of a file comes before its source offset is durable, and a file that is gone is forgotten after a while.
// Method: one task attempt, with a clock of the test's.
func TestAnnouncedAndForgotten(t *testing.T) {
	f, now := newFolder(t, Source(), connect.Config{"file": "*.txt", "topic": "t"}), time.Now()
	f.task.Now = func() time.Time { return now }
	f.add("a.txt", "a\n")
	r := connecttest.Read(t, Source(), f.task, nil)
	read := func() []connect.Record {
		records, err := r.Read(t.Context())
		f.must(err)
		return append([]connect.Record(nil), records...)
	}
	first := read()
	if len(first) != 1 || first[0].Topic != "" || read() != nil {
		t.Fatalf("before the acknowledgement: %v", first)
	}
	f.must(r.Acked(t.Context(), []connect.Position{first[0].Position}))
	if got := r.Next(1); got[0].Value.Tree != "a" {
		t.Fatal(got)
	}
	f.must(os.Remove(f.path("a.txt")))
	if got := read(); got != nil {
		t.Fatal(got)
	}
	now = now.Add(2 * forgetAfter)
	if got := read(); len(got) != 1 || !got[0].Position.Gone {
		t.Fatal(got)
	}
}

// Goal: tasks share files out, each to one.
// Method: three tasks on twenty files.
func TestTasksShareFiles(t *testing.T) {
	f := newFolder(t, Source(), connect.Config{"file": "*", "topic": "t"})
	for i := range 20 {
		f.add(fmt.Sprint(i), fmt.Sprintln(i))
	}
	f.add(".hidden", "no\n")
	var all []string
	for f.task.Count = 3; f.task.Number < 3; f.task.Number++ {
		got, _ := f.drain(map[string]connect.Position{})
		if all = append(all, got...); len(got) == 0 {
			t.Errorf("task %d has nothing", f.task.Number)
		}
	}
	if slices.Sort(all); len(all) != 20 || len(slices.Compact(all)) != 20 {
		t.Fatal(all)
	}
}

// Goal: neither way leaves the task's folder.
// Method: names and a link that lead to a file beside it.
func TestStaysInItsFolder(t *testing.T) {
	outside := filepath.Join(t.TempDir(), "outside")
	if err := os.WriteFile(outside, []byte("secret\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{outside, "../outside", "link"} {
		for _, p := range []connect.Plugin{Source(), Sink()} {
			c := connect.Config{"file": name}
			if !p.IsSink() {
				c["topic"] = "t"
			}
			f := newFolder(t, p, c)
			f.must(os.Symlink(outside, f.path("link")))
			if p.Check(t.Context(), f.task) == nil {
				t.Errorf("%s takes %s", p.Name, name)
			}
		}
	}
	f := newFolder(t, Source(), connect.Config{"file": "*", "topic": "t"})
	f.must(os.Symlink(outside, f.path("link")))
	if got, _ := f.drain(map[string]connect.Position{}); got != nil {
		t.Fatal(got)
	}
}

// Goal: any bytes are cut into rows without a panic, and measured within the file.
// Method: seeded texts of the characters that matter, in every format and dialect.
func TestAnyBytes(t *testing.T) {
	random, parts := rand.New(rand.NewPCG(1, 2)), strings.Split("\"|,|;|\t|\n|\r|[|]|{|}|\\| |#|1|a|é|\x00|\xff\xfe|\xd8|sep=", "|")
	for range 30_000 {
		var raw []byte
		for range 1 + random.IntN(24) {
			raw = append(raw, parts[random.IntN(len(parts))]...)
		}
		cutAll(t, raw, uint8(random.Uint32()))
	}
}

// Goal: as TestAnyBytes. Method: fuzz.
func FuzzRows(f *testing.F) {
	for i, seed := range []string{"a,b\n1,\"x\"\"\n\"\n", "a\tb\n\"x\" y\t\\\t\n", "{ \"a\":\n1 }[2]", "#\ra;b\r1"} {
		f.Add([]byte(seed), uint8(i))
	}
	f.Fuzz(cutAll)
}

// cutAll reads raw as a file that has ended, with settings chosen by the bits of choice.
func cutAll(t *testing.T, raw []byte, choice uint8) {
	c := connect.Config{"format": []string{"csv", "csv", "json", "lines"}[choice%4], "encoding": "auto", "topic": "t"}
	for i, setting := range []string{"csv.escape=\\", "csv.comment=#", "csv.quote=none", "csv.delimiter=tab", "csv.header.row=1"} {
		if key, value, _ := strings.Cut(setting, "="); choice>>(2+i)&1 == 1 {
			c[key] = value
		}
	}
	end := ending{quiet: true, closed: true, final: true}
	l := layoutOf(c, raw, end, false)
	if l.refusal != nil || len(raw) > 4096 {
		return
	}
	s, size := source{task: connect.Task{Config: c}}, int64(len(raw))
	if _, at := s.rows(&cursor{layout: l}, raw[l.start:], l.start, end, nil); at > size || at < size-1 {
		t.Fatalf("%q with %v ends at %d", raw, c, at)
	}
	one := l.encoding.width("\n")
	for read := l.start; read+one <= size; read += one {
		if _, at := s.restOfRow(&cursor{layout: l, at: read}, raw[l.start:], l.start, end, nil); at > size {
			t.Fatalf("%q with %v, read up to %d, ends at %d", raw, c, read, at)
		}
	}
}
