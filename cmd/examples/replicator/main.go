package main

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cmd/examples/venue"
	"github.com/millstream-io/millstream/topology"
)

// partitions of every topic.
const partitions = 4

var records = flag.Int("records", 50_000, "how many events the large topic gets")

func main() { venue.Main("replicator", run) }

// event generates event number n. Nine out of ten say that a viewer is still watching, which no service wants.
func event(n int) topology.Record[string, []byte] {
	kind := "heartbeat"
	if n%10 == 0 {
		kind = []string{"chat", "chat", "purchase", "chat", "report", "chat", "subscription", "chat"}[n/10%8]
	}
	return topology.Record[string, []byte]{
		Key: fmt.Sprintf("%s/user-%d", kind, n%997), Value: fmt.Appendf(nil, `{"event":%d,"channel":"channel-%d"}`, n, n%31),
	}
}

// run is the whole program: it fills the large topic, lets the job run, and checks every service's topic.
func run(ctx context.Context, v *venue.Venue, out io.Writer) error {
	topo, err := Replicator()
	if err != nil {
		return err
	}
	if err := v.Topics(ctx, topo, partitions); err != nil {
		return err
	}
	const atOnce = 10_000
	for from := 0; from < *records; from += atOnce {
		var some []topology.Record[string, []byte]
		for n := from; n < min(from+atOnce, *records); n++ {
			some = append(some, event(n))
		}
		if err := venue.Send(ctx, v, Events, some...); err != nil {
			return err
		}
	}
	fmt.Fprintf(out, "%-19s %6d events\n", Events.Name, *records)

	began := time.Now()
	stop := v.Start(ctx, topo)
	for _, s := range Services {
		n, err := check(ctx, v, s)
		if err != nil {
			return err
		}
		fmt.Fprintf(out, "%-19s %6d, unchanged and in order for each key: %s\n", s.Topic.Name, n, strings.Join(s.Kinds, ", "))
	}
	fmt.Fprintf(os.Stderr, "%s with the start of the job and these checks\n", time.Since(began).Round(time.Millisecond))
	return stop()
}

// check compares a service's topic with the events meant for it, and returns their number.
func check(ctx context.Context, v *venue.Venue, s Service) (n int, err error) {
	want := map[string][][]byte{}
	for i := range *records {
		if e := event(i); s.Wants(e.Key, e.Value) {
			want[e.Key], n = append(want[e.Key], e.Value), n+1
		}
	}
	got, err := venue.Read(ctx, v, s.Topic, n)
	for _, r := range got {
		if len(want[r.Key]) == 0 || !bytes.Equal(want[r.Key][0], r.Value) {
			return 0, fmt.Errorf("%s/%d@%d is not the next event of %s", r.Topic, r.Partition, r.Offset, r.Key)
		}
		want[r.Key] = want[r.Key][1:]
	}
	return n, err
}
