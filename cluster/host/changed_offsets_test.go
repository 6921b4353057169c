//go:build node || integration

package host

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/topology"
)

// keyCount counts the records of each key, in the task that reads them or after a repartition.
func (s *scene) keyCount(repartitions bool) *topology.Topology {
	b := topology.NewBuilder(s.app)
	lines := topology.From(b, s.lines)
	if repartitions {
		lines = lines.Repartition("keys")
	}
	lines.GroupByKey().Count(perWord)
	topo, err := b.Build()
	s.must(err)
	return topo
}

// sendKeys writes one record for each of 300 keys, with the partitioner of Kafka's Java client unless opts has another.
func (s *scene) sendKeys(opts ...kgo.Opt) {
	producer, err := kgo.NewClient(append(opts, kgo.SeedBrokers(s.address))...)
	s.must(err)
	defer producer.Close()
	var records []*kgo.Record
	for i := range 300 {
		key := fmt.Sprint("key-", i)
		s.sent[key]++
		records = append(records, &kgo.Record{Topic: s.lines.Name, Key: []byte(key), Value: []byte("v")})
	}
	s.must(producer.ProduceSync(s.ctx, records...).FirstErr())
}

// countsRight runs a job until it has counted what was sent, without a warning.
func (s *scene) countsRight(h *Host, topo *topology.Topology) {
	s.Helper()
	stop := s.run(h.Run, topo)
	s.counted(h)
	if r, err := h.Report(s.app); err != nil || r.Degraded.Any() {
		s.Fatalf("degraded: %v, error: %v", r.Degraded, err)
	}
	s.must(stop())
}

// warns runs a job until it is degraded for a reason.
func (s *scene) warns(h *Host, topo *topology.Topology, reason string) {
	s.Helper()
	stop := s.run(h.Run, topo)
	s.await(func() error {
		if r, _ := h.Report(s.app); r.Degraded.Reason != reason {
			return fmt.Errorf("degraded: %q, want %q", r.Degraded, reason)
		}
		return nil
	})
	s.must(stop())
}

// recommit commits changed offsets of the input, as a tool does.
func (s *scene) recommit(change func(*kadm.Offset)) error {
	admin, changed := kadm.NewClient(s.client), kadm.Offsets{}
	committed, _ := admin.FetchOffsets(s.ctx, s.app) // there may be no group yet
	for p := range int32(partitions) {
		was, _ := committed.Lookup(s.lines.Name, p)
		o := kadm.Offset{Topic: s.lines.Name, Partition: p, At: was.At, LeaderEpoch: -1, Metadata: was.Metadata}
		change(&o)
		changed.Add(o)
	}
	return admin.CommitAllOffsets(s.ctx, s.app, changed)
}

// Goal: a job whose offsets were changed from outside is right, or says so until it is reset; offsets that are set before its first run
// or keep their metadata cause no warning. Method: each change, with local state, without it, and with state after a repartition.
func TestChangedOffsets(t *testing.T) {
	toStart := func(s *scene) error { return s.recommit(func(o *kadm.Offset) { o.At, o.Metadata = 0, "" }) }
	for name, change := range map[string]func(*scene) error{
		"reset": toStart,
		"deleted": func(s *scene) error {
			_, err := kadm.NewClient(s.client).DeleteGroup(s.ctx, s.app)
			return err
		},
		"as of 0.3.0": func(s *scene) error {
			return s.recommit(func(o *kadm.Offset) { o.Metadata, _, _ = strings.Cut(o.Metadata, " ") })
		},
	} {
		for _, state := range []string{"local", "lost", "outdated", "repartitioned"} {
			t.Run(name+"/"+state, func(t *testing.T) {
				s := newScene(t)
				h, topo := s.open(Config{}), s.keyCount(state == "repartitioned")
				s.sendKeys()
				s.await(func() error { return toStart(s) })
				s.countsRight(h, topo)
				switch state {
				case "lost":
					h = s.open(Config{})
				case "outdated": // it has the other instance's rows, but not their offsets
					s.sendKeys()
					s.countsRight(s.open(Config{}), topo)
					s.countsRight(h, topo)
				}
				s.await(func() error { return change(s) })
				s.sendKeys()
				if state != "local" && name != "as of 0.3.0" {
					s.warns(h, topo, "offset reset, deleted or expired")
					s.warns(h, topo, "offset reset, deleted or expired") // also after a restart
					_, err := h.Reset(s.ctx, s.app, true)
					s.must(err)
				}
				s.countsRight(h, topo)
			})
		}
	}
}
