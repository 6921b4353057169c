package logbuffer

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
	"unicode/utf8"
)

func newLog() (*Buffer, *slog.Logger) {
	b := New()
	return b, slog.New(b.Handler(slog.DiscardHandler))
}

func all() Query {
	return Query{Own: true, Apps: true, Connectors: true, Level: slog.LevelDebug, Lines: 1 << 20, Bytes: 1 << 30}
}

func only(b *Buffer, name string) []Line {
	q := all()
	q.Only, q.Own = name, name == ""
	return b.Read(q, time.Now()).Lines
}

func aSecondLater() { <-time.After(time.Second) }

type secret string

func (secret) LogValue() slog.Value { return slog.StringValue("hidden") }

// Goal: a line finds its owner, and its attributes become text. Method: a line of each form that the engine logs.
func TestLines(t *testing.T) {
	b, log := newLog()
	log.Debug("not kept")
	log.Info("a", "err", errors.New("no"), "none", nil, "password", secret("x"), slog.Group("g", "n", 1), "raw", []byte("b\xff"))
	log.Warn("b", "task", "shop/0_3")
	log.With("app", "shop").WithGroup("g").Error("c", "app", "other")
	log.With("connector", "feed").With("task", 2).Info("d", "app", "x")
	log.Error("e", "kind", "task", "identity", "shop/1_0")
	log.Error("f", "kind", "group", "identity", "a/b")
	log.Warn("g", "task", "stream:orders/3")
	var got []string
	for _, l := range only(b, "") {
		got = append(got, fmt.Sprint(l.Level, " ", l.Message, " ", l.App, "|", l.Connector, "|", l.Task, " ", l.Attrs))
	}
	const want = `INFO a || map[err:no g.n:1 password:hidden raw:b?]
WARN b shop||0_3 map[]
ERROR c shop|| map[g.app:other]
INFO d |feed|2 map[app:x]
ERROR e shop||1_0 map[identity:shop/1_0 kind:task]
ERROR f || map[identity:a/b kind:group]
WARN g || map[task:stream:orders/3]`
	if strings.Join(got, "\n") != want {
		t.Errorf("got\n%s", strings.Join(got, "\n"))
	}
}

// Goal: the program's handler gets what it got without a book. Method: one that wants warnings, and a line that insists.
func TestProgramKeepsItsLevel(t *testing.T) {
	var out bytes.Buffer
	log := slog.New(New().Handler(slog.NewTextHandler(&out, &slog.HandlerOptions{Level: slog.LevelWarn}))).With("k", "v")
	log.Info("quiet")
	log.Warn("loud")
	log.InfoContext(ForceLevel(t.Context()), "insists")
	if s := out.String(); strings.Contains(s, "quiet") || !strings.Contains(s, "loud k=v") || !strings.Contains(s, "insists") ||
		Behind(log.Handler()).Enabled(t.Context(), slog.LevelInfo) {
		t.Error(s)
	}
}

// Goal: a flood takes no lock, hides no error, and is counted. Method: it goes on while the test holds the lock.
func TestFlood(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, log := newLog()
		flood := func(n int) {
			for range n {
				log.Warn("record refused", "task", "noisy/0_0")
			}
		}
		flood(LinesPerSecond)
		b.mu.Lock()
		flood(500)
		b.mu.Unlock()
		log.Error("task crashed", "task", "noisy/0_0")
		aSecondLater()
		lines := only(b, "noisy")
		if n := len(lines); n != LinesPerSecond+2 || lines[n-2].Message != "task crashed" || lines[n-1].Attrs["lines"] != "500" {
			t.Errorf("%d lines, ending with %v", n, lines[n-2:])
		}
	})
}

// Goal: the buffer is bounded, and those who say much pay for it. Method: more long lines than fit, and more jobs than rings.
func TestQuietOwnersKeepTheirLines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, log := newLog()
		log.Info("of the member")
		log.Info("once", "app", "quiet")
		long := strings.Repeat("x", 5000)
		for i := range 12 * 500 {
			log.Info("noise", "app", "noisy"+strconv.Itoa(i%12), "text", long)
		}
		for i := range 2 * maxRings {
			b.Take("job"+strconv.Itoa(i), "1", Line{Message: "hello"}, time.Now())
		}
		p, weight := b.Read(all(), time.Now()), 0
		for _, l := range p.Lines {
			weight += l.weight()
		}
		if weight != b.bytes || weight > BufferBytes || weight < BufferBytes/2 || len(p.Apps) != 13+maxRings ||
			p.Lines[0].Message != "of the member" || len(only(b, "quiet")) != 1 {
			t.Errorf("%d bytes, %d counted, %d applications, first %v", weight, b.bytes, len(p.Apps), p.Lines[0].Message)
		}
		q := all()
		q.Only, q.Own, q.After = "noisy0", false, &Cursor{}
		if first := b.Read(q, time.Now()).Lines[0]; first.App != "noisy0" || !strings.HasPrefix(first.Message, "lines are missing") {
			t.Errorf("a reader that is behind hears %.60q", first.Message)
		}
		aSecondLater()
		if q.SinceMs = time.Now().UnixMilli(); len(b.Read(q, time.Now()).Lines) > 0 {
			t.Error("a reader misses lines that are older than those it wants")
		}
	})
}

// Goal: a reader with a cursor gets each line once and in order. Method: small pages while four owners write.
func TestFollow(t *testing.T) {
	const owners, each = 4, 400
	b, log := newLog()
	var writers sync.WaitGroup
	defer writers.Wait()
	for o := range owners {
		writers.Go(func() {
			for n := range each {
				log.Info(strconv.Itoa(n), "app", strconv.Itoa(o))
			}
		})
	}
	q, next := all(), map[string]int{}
	q.After, q.Lines = &Cursor{Life: b.incarnation + 2, Line: 99}, 37 // of a node's former life
	for read := 0; read < owners*each; {
		p := b.Read(q, time.Now())
		for _, l := range p.Lines {
			if l.Message != strconv.Itoa(next[l.App]) {
				t.Fatalf("line %s of %s, want %d", l.Message, l.App, next[l.App])
			}
			next[l.App]++
		}
		read, q.After = read+len(p.Lines), &p.Next
	}
	if p := b.Read(q, time.Now()); len(p.Lines) > 0 || p.Cut {
		t.Errorf("behind the end: %v", p)
	}
}

// Goal: whatever is logged becomes a bounded line of valid text that weighs no less than its JSON. Method: texts that are
// long, broken, or dear in JSON.
func TestLinesAreBounded(t *testing.T) {
	for _, s := range []string{"", "é", "\xff", "\x00", "<", "\u2028", `"`} {
		for _, n := range []int{1, 255, 1023, 6000, 1 << 16} {
			b, log := newLog()
			text := strings.Repeat(s, n)
			args := []any{"app", "a", "task", text}
			for i := range 40 {
				args = append(args, strconv.Itoa(i)+text, text)
			}
			log.Info(text, args...)
			l := only(b, "")[0]
			whole := l.Message
			for key, value := range l.Attrs {
				whole += key + value
			}
			if j, _ := json.Marshal(l); len(whole) > MaxLineBytes || !utf8.ValidString(whole) || len(j) > l.weight() || len(l.Attrs) > maxAttrs {
				t.Errorf("%d times %q: %d bytes, %d in JSON, weight %d", n, s, len(whole), len(j), l.weight())
			}
		}
	}
}

// BenchmarkFlood is what a task pays that logs for each record.
func BenchmarkFlood(b *testing.B) {
	_, log := newLog()
	b.ReportAllocs()
	b.RunParallel(func(pb *testing.PB) {
		for pb.Next() {
			log.Warn("record refused", "task", "noisy/0_0", "topic", "in", "offset", 7)
		}
	})
}
