//go:build integration

package connect

import (
	"crypto/rand"
	"maps"
	"slices"
	"strings"
	"testing"

	redigo "github.com/gomodule/redigo/redis"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/servers"
)

// Goal: what is created after a backup, and again after its restore, does not take the ids of lost records.
// Method: the saved state has no sinks, or idle ones, and either no topic or one empty partition of three. It is restored twice.
func TestHistoryOfLatePartitions(t *testing.T) {
	for name, c := range map[string]struct {
		setback
		topicSaved, sinksSaved bool
	}{
		"restore, partitions":    {restoreData, true, true},
		"restore, sinks":         {restoreData, true, false},
		"restore, everything":    {restoreData, false, false},
		"older copy, partitions": {olderCopy, true, true},
		"older copy, topic":      {olderCopy, false, true},
		"topic, partitions":      {restoreTopic, true, true},
	} {
		t.Run(name, func(t *testing.T) {
			s := plannedSinks(t, harness.Binary(t))
			s.all["redis"] = redisSink(t)
			if c.topicSaved {
				_, err := s.admin.CreateTopic(t.Context(), 1, -1, nil, "numbers")
				succeed(t, err)
			}
			if c.sinksSaved {
				s.createAll()
				s.each("stop")
			}
			goBack := c.save(s.world, "numbers")
			for round := range 3 {
				if round > 0 {
					s.each("stop")
					goBack()
				}
				if s.admin = kadm.NewClient(s.client(t)); c.topicSaved {
					s.command("topic", "add-partitions", "numbers", "2", "--yes", "--addr", s.node.GRPC())
				} else {
					s.topic(t, "numbers")
				}
				if s.send(30 * (round + 1)); !c.sinksSaved {
					s.createAll()
				}
				if s.each("resume"); round > 0 {
					s.applyRemedies()
				}
				s.check()
				for _, sink := range s.all {
					if said := s.trouble(sink.config); round == 0 && said != nil {
						t.Error(said)
					}
				}
			}
			s.restart()
		})
	}
}

// Goal: growth that a held upgrade has not recorded takes no ids of lost records. Method: the sink resumes after the finish.
func TestHistoryOfUnrecordedGrowth(t *testing.T) {
	harness.SinceRelease(t, "0.3.0", func(t *testing.T, r harness.Release) {
		s := &sinks{world: newBackedUpWorld(t, harness.EarlierBinary(t, r.Commit)), all: map[string]*checkedSink{"redis": redisSink(t)}}
		_, err := s.admin.CreateTopic(t.Context(), 1, -1, nil, "numbers")
		succeed(t, err)
		s.node.Stop()
		s.binary = harness.Binary(t)
		s.command("cluster", "upgrade", "hold", "--data", s.data())
		s.start()
		grow := func() {
			s.command("topic", "add-partitions", "numbers", "2", "--yes", "--addr", s.node.GRPC())
			s.admin = kadm.NewClient(s.client(t))
			s.send(30)
		}
		goBack := restoreTopic.save(s.world, "numbers")
		grow()
		s.createAll()
		s.check()
		s.each("stop")
		goBack()
		grow()
		s.command("cluster", "upgrade", "finish", "--addr", s.node.GRPC())
		s.each("resume")
		s.check()
	})
}

// Goal: a recreated topic replaces no row or document in silence, a kill ends no such warning, and ids get no suffix.
// Method: each database has a sink with pk.mode=kafka. It writes the same records again, meets other ones, and is succeeded by a new sink.
func TestHistoryOfRecreatedTopic(t *testing.T) {
	s := &sinks{world: newWorld(t), all: map[string]*checkedSink{"mongodb": mongoSink(t)}}
	targets := s.targets(t, "numbers.db")
	for _, to := range targets {
		s.all[to.kind] = &checkedSink{
			config:  settings{"connector.class": "sql-sink", "connection.url": to.url, "pk.mode": "kafka"},
			arrived: func() []int { return to.numbers("SELECT n FROM numbers") },
		}
	}
	s.topic(t, "numbers")
	s.createAll()
	s.send(1800)
	s.check()
	s.each("stop")
	for name := range s.all {
		s.connect("offsets", name, "--reset", "--yes")
	}
	s.restart()
	for _, sink := range s.all {
		if said := s.trouble(sink.config); said != nil {
			t.Error(said)
		}
	}
	s.each("stop")
	_, err := s.admin.DeleteTopic(t.Context(), "numbers")
	succeed(t, err)
	s.topic(t, "numbers")
	before := s.sent
	s.send(30)
	s.each("resume")
	warning := []string{"mongodb"}
	for _, to := range targets {
		sink := s.all[to.kind]
		s.awaitSaying(to.kind, "move those rows away")
		if got := tallyOf(sink.arrived(), before); got.lost+got.foreign > 0 {
			t.Errorf("%s: %v", to.kind, got)
		}
		s.replace(sink.config.with("table.name.format=other"))
		await(t, func() bool { return len(to.numbers("SELECT n FROM other")) == 30 }, "the remedy of %s", to.kind)
		s.create(t, sink.config.with("name=new-"+to.kind))
		warning = append(warning, "new-"+to.kind)
	}
	for range 2 {
		for _, name := range warning {
			s.awaitSaying(name, "have replaced")
		}
		s.node.Kill()
		s.start()
	}
}

// redisSink has a reader that deduplicates by the field place.
func redisSink(t *testing.T) *checkedSink {
	address, key := servers.SharedRedis(t).Address, rand.Text()
	conn, err := redigo.Dial("tcp", address)
	succeed(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	config := settings{"connector.class": "redis-sink", "url": "redis://" + address, "redis.key": key}
	return &checkedSink{config: config, arrived: func() []int {
		entries, err := redigo.Values(conn.Do("XRANGE", key, "-", "+"))
		succeed(t, err)
		byPlace := map[string]string{}
		for _, entry := range entries {
			fields, err := redigo.StringMap(entry.([]any)[1], nil)
			succeed(t, err)
			byPlace[fields["place"]] = fields["value"]
		}
		return numberFields([]byte(strings.Join(slices.Collect(maps.Values(byPlace)), " ")))
	}}
}
