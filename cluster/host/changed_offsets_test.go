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
func (s *scene) keyCount(repartitions bool, opts ...topology.SourceOption) *topology.Topology {
	b := topology.NewBuilder(s.app)
	lines := topology.From(b, s.lines, opts...)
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

// warns runs a job until it is degraded, with a text in the reason or the detail.
func (s *scene) warns(h *Host, topo *topology.Topology, text string) {
	s.Helper()
	stop := s.run(h.Run, topo)
	s.await(func() error {
		if r, _ := h.Report(s.app); !strings.Contains(r.Degraded.String(), text) {
			return fmt.Errorf("degraded: %q, want %q", r.Degraded, text)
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
		"reset, then a skip": func(s *scene) error {
			return s.recommit(func(o *kadm.Offset) { o.At, o.Metadata = 0, " skip=9000-9001" })
		},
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

// Goal: a task that has committed nothing yet causes no warning, also if its first record is skipped. Method: a run in which only
// partition 1 has records; partition 0 then loses its metadata, and gets a record.
func TestOffsetsBeforeFirstCommit(t *testing.T) {
	for name, note := range map[string]string{"killed": "", "skipped": " skip=0-1"} {
		t.Run(name, func(t *testing.T) {
			s := newScene(t)
			topo := s.keyCount(note != "")
			s.sendKeys(kgo.RecordPartitioner(kgo.StickyKeyPartitioner(func([]byte, int) int { return 1 })))
			s.countsRight(s.open(Config{}), topo)
			s.await(func() error {
				return s.recommit(func(o *kadm.Offset) {
					if o.Partition == 0 {
						o.At, o.Metadata = 0, note
					}
				})
			})
			producer, err := kgo.NewClient(kgo.SeedBrokers(s.address), kgo.RecordPartitioner(kgo.ManualPartitioner()))
			s.must(err)
			defer producer.Close()
			for range 2 {
				s.must(producer.ProduceSync(s.ctx, &kgo.Record{Topic: s.lines.Name, Key: []byte("new"), Value: []byte("v")}).FirstErr())
			}
			if note != "" { // the skipped record is all that is counted
				s.warns(s.open(Config{}), topo, "1 record: decode error, dead-letter")
				return
			}
			s.sent["new"] = 2
			s.countsRight(s.open(Config{}), topo)
		})
	}
}

// Goal: a job that starts at the latest record says that lost offsets make it skip records, and the remedy works. Method: its group is
// deleted while it has a backlog.
func TestLostOffsetsFromLatest(t *testing.T) {
	s := newScene(t)
	s.sendKeys()
	s.countsRight(s.open(Config{}), s.keyCount(false))
	s.sendKeys()
	s.await(func() error {
		_, err := kadm.NewClient(s.client).DeleteGroup(s.ctx, s.app)
		return err
	})
	h := s.open(Config{})
	s.warns(h, s.keyCount(false, topology.FromLatest()), "may have skipped records")
	_, err := h.Reset(s.ctx, s.app, true)
	s.must(err)
	s.countsRight(h, s.keyCount(false))
}
