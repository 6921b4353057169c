package streamarchive

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"testing"

	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/record"
)

// Goal: the files of `nats stream backup` stay readable. Method: one of a stream with gaps, a schedule and a consumer.
func TestStoredStreamArchive(t *testing.T) {
	file, err := os.Open("../../../tests/stored/testdata/stream-archive-1.s2")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = file.Close() }()
	r, err := NewReader(file)
	if err != nil {
		t.Fatal(err)
	}
	h := r.Header
	got := []string{fmt.Sprintln(h.Name, h.Prefix, h.Created.Year(), h.OwnTopic, h.Topic)}
	for err == nil {
		var e Entry
		if e, err = r.Next(); e.Consumer != nil {
			got = append(got, fmt.Sprintln(e.Consumer.Config.Durable, e.Consumer.Config.AckWait, e.Consumer.Next, e.Consumer.Unfinished))
		}
		for _, due := range e.Due {
			got = append(got, fmt.Sprintln(due))
		}
		for rest := e.Frame[min(len(e.Frame), mirror.FrameRoom):]; len(rest) > 0; {
			var b record.Batch
			b, rest, _ = record.Next(rest) // the reader has checked it
			for one, err := range b.Records(0) {
				if err != nil {
					t.Fatal(err)
				}
				got = append(got, fmt.Sprintf("%d %d %s %s %q\n", one.Offset, one.TimestampMs, one.Key, one.Value, one.Headers))
			}
			got = append(got, fmt.Sprintln("to", b.LastOffset()+1))
		}
	}
	want := []string{
		"orders orders. 2027 true map[retention.ms:3600000]\n", "4 1000 eu a [{\"H\" \"1\"}]\n", "5 2000 us b []\n", "to 6\n",
		"8 3000 eu c []\n", "to 9\n", "to 11\n", "{5 9000}\n", "shipping 1m0s 6 [4]\n",
	}
	if !errors.Is(err, io.EOF) || !slices.Equal(got, want) {
		t.Errorf("it is read as %q: %v", got, err)
	}
}
