//go:build integration && linux

package mirror

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/tests/harness"
)

// printed is a record as kcat prints it.
type printed struct {
	Partition int
	Offset    int64
	Key       string
	Payload   string
	line      string // has these, the headers, the time and its type
}

// placeFields differ between equal records.
var placeFields = regexp.MustCompile(`"topic":"[^"]*",|"broker":-?\d+,`)

// print returns the committed records of a topic, by partition and offset.
func (s *side) print(topic string) (all []printed) {
	s.t.Helper()
	var notes strings.Builder
	cmd := exec.CommandContext(inTime(s.t), harness.Kcat(s.t), "-C", "-b", s.brokers, "-t", topic, "-o", "beginning", "-e", "-q", "-J",
		"-X", "isolation.level=read_committed", "-X", "check.crcs=true", "-X", "fetch.wait.max.ms=50")
	cmd.Stderr = &notes
	out, err := cmd.Output()
	if err != nil {
		s.t.Fatalf("kcat reads %s at %s: %v\n%s", topic, s.brokers, err, &notes)
	}
	for line := range strings.Lines(string(out)) {
		r := printed{line: placeFields.ReplaceAllString(line, "")}
		check(s.t, json.Unmarshal([]byte(line), &r))
		all = append(all, r)
	}
	slices.SortStableFunc(all, func(a, b printed) int { return cmp.Compare(a.Partition, b.Partition) })
	return all
}

// difference returns the first one. Nothing to compare is an error too.
func difference(got, want []printed) error {
	for i := range min(len(got), len(want)) {
		if got[i].line != want[i].line {
			return fmt.Errorf("kcat prints %.300q, and for the original %.300q", got[i].line, want[i].line)
		}
	}
	if len(got) != len(want) || len(want) == 0 {
		return fmt.Errorf("kcat prints %d records, and for the original %d", len(got), len(want))
	}
	return nil
}

// awaitEqual waits until topics start and end where they do on another side. kcat must then print the same for both, at its first try.
func (s *side) awaitEqual(original *side, topics ...string) {
	s.t.Helper()
	for _, topic := range topics {
		eventually(s.t, func() error {
			got, err := s.trySpans(topic)
			return cmp.Or(err, differ("the offsets of "+topic, got, original.spans(topic)))
		})
		s.stillHas(topic, original.print(topic))
	}
}

func (s *side) stillHas(topic string, want []printed) {
	s.t.Helper()
	if err := difference(s.print(topic), want); err != nil {
		s.t.Fatalf("%s: %v", topic, err)
	}
}

// splitAt returns the records before an offset of each partition, and the others.
func splitAt(all []printed, cut []int64) (before, after []printed) {
	for _, r := range all {
		if r.Offset < cut[r.Partition] {
			before = append(before, r)
		} else {
			after = append(after, r)
		}
	}
	return before, after
}

// payloadsOf is valuesOf for what kcat has printed.
func payloadsOf(all []printed) []string {
	values := make([]*kgo.Record, len(all))
	for i, r := range all {
		values[i] = &kgo.Record{Value: []byte(r.Payload)}
	}
	return valuesOf(values)
}

// Goal: the comparison finds every kind of difference. Method: topics in Kafka that differ from a first one in one detail each.
func TestCopyChecker(t *testing.T) {
	t.Parallel()
	source, prefix := newSide(t, sharedKafka(t).Address), newPrefix()
	variant := func(name string, change func(*kgo.Record)) []printed {
		r := &kgo.Record{
			Topic: source.create(prefix + name), Key: []byte{}, Value: []byte("a\xfe"), Timestamp: yesterday,
			Headers: []kgo.RecordHeader{{Key: "h", Value: []byte("1")}},
		}
		if change(r); r.Topic != "" {
			source.produce([]*kgo.Record{r})
		}
		return source.print(prefix + name)
	}
	original := variant("original", func(*kgo.Record) {})
	check(t, difference(variant("same", func(*kgo.Record) {}), original))
	for name, change := range map[string]func(*kgo.Record){
		"byte":      func(r *kgo.Record) { r.Value[1]++ },
		"null":      func(r *kgo.Record) { r.Key = nil },
		"header":    func(r *kgo.Record) { r.Headers[0].Value = nil },
		"time":      func(r *kgo.Record) { r.Timestamp = r.Timestamp.Add(time.Millisecond) },
		"partition": func(r *kgo.Record) { r.Partition++ },
		"offset":    func(r *kgo.Record) { source.begin(records(r.Topic, 1))(kgo.TryAbort); source.awaitSettled(r.Topic) },
		"missing":   func(r *kgo.Record) { r.Topic = "" },
	} {
		if difference(variant(name, change), original) == nil {
			t.Errorf("the difference %q is not found", name)
		}
	}
}
