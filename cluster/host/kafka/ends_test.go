package kafka

import (
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/proto/record"
)

var silent = slog.New(slog.DiscardHandler)

// Goal: rows are trusted only after the offset at which the log ended within the time that tombstones are kept, and are so for
// most of that time.
// Method: a log that grows by one record a minute for three days, looked at every five; then a long pause, and a clock that is set back.
func TestEnds(t *testing.T) {
	const day = 24 * 60
	e, began := loadEnds("", silent), time.Now()
	look := func(minute int) int {
		now := began.Add(time.Duration(minute) * time.Minute)
		return int(e.note("log", endSample{now, record.Offset(minute)}, day*time.Minute, now))
	}
	for minute := 0; minute < 3*day; minute += 5 {
		if got := look(minute); got <= minute-day || got > max(0, minute-day*3/4) || len(e.of["log"]) > maxSamples {
			t.Fatalf("at minute %d deletions may be gone below %d, by %d moments", minute, got, len(e.of["log"]))
		}
	}
	same(t, "after a pause", look(5*day), 5*day)
	same(t, "with moments from the future", int(e.note("log", endSample{began, 9 * day}, day*time.Minute, began)), 9*day)
}

// Goal: the file keeps its layout. Method: its bytes.
func TestEndsFile(t *testing.T) {
	dir, at := t.TempDir(), time.Date(2100, 1, 2, 3, 4, 5, 0, time.UTC)
	e := loadEnds(dir, silent)
	e.note("app log/0 id", endSample{at, 7}, time.Hour, at)
	e.save()
	text, _ := os.ReadFile(filepath.Join(dir, endsFile))
	same(t, "file", string(text), `{"app log/0 id":[{"at":"2100-01-02T03:04:05Z","end":7}]}`)
	same(t, "read again", loadEnds(dir, silent).note("app log/0 id", endSample{at, 9}, time.Hour, at), 7)
}

// Goal: no file keeps a port from working. Method: any bytes.
func FuzzEndsFile(f *testing.F) {
	for _, text := range []string{`{"log":[{"at":"2100-01-02T03:04:05Z","end":7}]}`, `{"log":[]}`, `null`, `{"log":[{"at`} {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		dir, now := t.TempDir(), time.Now()
		if err := os.WriteFile(filepath.Join(dir, endsFile), text, 0o600); err != nil {
			t.Fatal(err)
		}
		loadEnds(dir, silent).note("log", endSample{now, 9}, time.Hour, now)
	})
}

// Goal: how long deletions are kept is read from a topic's settings, and is Kafka's default where they say nothing. Method: a table.
func TestSettingsOf(t *testing.T) {
	for said, want := range map[[2]string]time.Duration{
		{"compact", "60000"}: time.Minute, {"compact,delete", "x"}: 24 * time.Hour, {"compact", "-1"}: forEver, {"delete", "1"}: forEver,
		{"compact", "9223372036854775807"}: forEver,
	} {
		configs := []kmsg.DescribeConfigsResponseResourceConfig{{Name: keyCleanup, Value: &said[0]}, {Name: keyDeletionsMs, Value: &said[1]}}
		same(t, said[0]+" "+said[1], settingsOf(configs).deletions, want)
	}
}
