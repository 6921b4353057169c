package file

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/connecttest"
	"github.com/millstream-io/millstream/topology/connect/data"
)

func numbered(from, to int) (records []connect.Record) {
	for i := from; i < to; i++ {
		records = append(records, connect.Record{
			Topic: "t", Value: data.Text(fmt.Sprint(i)),
			Place: connect.Place{Partition: connect.Partition{Topic: "t"}, Offset: record.Offset(i)},
		})
	}
	return records
}

func (f *folder) sink() *sink {
	s := Sink().Sink(f.task).(*sink)
	s.Readings(map[connect.Partition]string{{Topic: "t"}: f.reading})
	f.must(s.Open(f.t.Context(), nil))
	return s
}

// crashes writes 0 to 999 in task attempts that end without Close, each from an earlier offset, and returns all files in their
// order.
func (f *folder) crashes(seed uint64, between func()) (text string) {
	random := rand.New(rand.NewPCG(seed, 3))
	for durable := 0; durable < 1000; between() {
		s, held := f.sink(), min(1000, durable+random.IntN(300))
		f.must(s.Write(f.t.Context(), numbered(max(0, durable-random.IntN(50)), held)))
		_, err := s.Held(f.t.Context())
		f.must(err)
		durable = held
		f.must(s.Write(f.t.Context(), numbered(held, min(1000, held+random.IntN(100)))))
		for _, out := range s.files {
			f.must(errors.Join(out.buffer.Flush(), out.file.Close()))
		}
		f.must(s.root.Close())
	}
	names, _ := filepath.Glob(f.path("out.*txt"))
	for _, name := range names {
		text += f.text(filepath.Base(name))
	}
	return text
}

// Goal: the files have each record once, whenever a task attempt crashes.
// Method: seeded crashes, with rolling. The control loses its ledger, and must repeat.
func TestSinkOverCrashes(t *testing.T) {
	var want strings.Builder
	for i := range 1000 {
		fmt.Fprintln(&want, i)
	}
	for seed := range uint64(4) {
		f := newFolder(t, Sink(), connect.Config{"file": "out.txt", "roll.bytes": "900"})
		if got := f.crashes(seed, func() {}); got != want.String() || len(f.text("out.000004.txt")) > 903 {
			t.Fatalf("seed %d: %d bytes, not %d", seed, len(got), want.Len())
		}
	}
	f := newFolder(t, Sink(), connect.Config{"file": "out.txt"})
	if f.crashes(0, func() { _ = os.Remove(f.path(".out.txt.ledger")) }) == want.String() {
		t.Fatal("the control repeats nothing")
	}
}

// Goal: what others have written stays, a new reading of the topic is written, and a removed file is written again.
// Method: task attempts that end well, with those changes between them.
func TestSinkAndOthers(t *testing.T) {
	f := newFolder(t, Sink(), connect.Config{"file": "out.txt"})
	attempt := func(reading, want string) {
		t.Helper()
		f.reading = reading
		s := f.sink()
		f.must(s.Write(t.Context(), numbered(0, 2)))
		second := f.sink()
		if err := second.Write(t.Context(), numbered(0, 2)); err == nil || !strings.Contains(err.Error(), "another task") {
			t.Errorf("a second writer: %v", err)
		}
		if f.must(errors.Join(s.Close(), second.Close())); f.text("out.txt") != want {
			t.Fatalf("got %q, want %q", f.text("out.txt"), want)
		}
	}
	f.add("out.txt", "before\n")
	attempt("a", "before\n0\n1\n")
	f.add("out.txt", "between\n")
	attempt("a", "before\n0\n1\nbetween\n")
	attempt("b", "before\n0\n1\nbetween\n0\n1\n")
	f.must(os.Remove(f.path("out.txt")))
	attempt("b", "0\n1\n")
}

// Goal: a topic that transforms have made is one name in the folder, or costs its record only.
// Method: topics that look like paths, and one that is too long.
func TestTopicStaysAName(t *testing.T) {
	f := newFolder(t, Sink(), connect.Config{"file": "${topic}/${partition}.json", "format": "json"})
	s, records := f.sink(), numbered(0, 3)
	records[0].Topic, records[1].Topic, records[2].Topic = "..", strings.Repeat("x", 300), "a/b"
	var refused connect.Refused
	if err := s.Write(t.Context(), records); !errors.As(err, &refused) || len(refused) != 1 || refused[0].Index != 1 {
		t.Fatal(err)
	}
	if f.must(s.Close()); f.text("%2E./0.json")+f.text("a%2Fb/0.json") != "\"0\"\n\"2\"\n" {
		t.Fatal("other lines")
	}
}

// Goal: a placeholder that is not filled in does not become a part of the name. Method: unknown ones, and one without its dollar.
func TestUnknownPlaceholders(t *testing.T) {
	for _, name := range []string{"${date}.txt", "${key}.txt", "{topic}.txt", "${topic.txt"} {
		connecttest.Blames(t, Sink(), connect.Config{"file": name}, "file")
	}
}
