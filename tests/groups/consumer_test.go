//go:build integration

package groups

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	newProtocol = "group.protocol=consumer"
	earliest    = "auto.offset.reset=earliest"
)

var consumerScenarios = []scenario{
	{name: "static", play: staticMembersRestart},
	{name: "regex", play: regexFindsTopics},
	{name: "failover", play: coordinatorIsKilled, killsNodes: true},
	{name: "exactly-once", play: pipelineCopiesOnce, killsNodes: true},
}

var migrationScenarios = []scenario{
	{name: "roll-eager", play: func(r *run) { rollUpAndBack(r, "range", "RangeAssignor", func() {}) }},
	{name: "roll-cooperative", killsNodes: true, play: func(r *run) {
		rollUpAndBack(r, "cooperative-sticky", "CooperativeStickyAssignor", func() { r.without(r.coordinator, r.awaitBalance) })
	}},
}

// Goal: consumers lose and skip nothing when their coordinator is killed. Method: it is killed while a fourth member joins, and its
// successor after that member has left.
func coordinatorIsKilled(r *run) {
	r.startLoad(r.name, 12)
	for _, client := range clients {
		r.start(client, "consume", r.name, newProtocol, earliest)
	}
	r.awaitBalance()
	fourth := r.start(confluent, "consume", r.name, newProtocol, earliest)
	r.awaitNewProtocol()
	r.without(r.coordinator, r.awaitBalance)
	r.stop(fourth)
	r.without(r.coordinator, r.awaitBalance)
	r.awaitStable("consumer")
	r.finishConsuming()
}

// Goal: a transactional pipeline copies every record once and in order. Method: a member joins, the coordinator is killed, and then
// a worker of each client is killed and replaced; the committed output must equal the input.
func pipelineCopiesOnce(r *run) {
	r.configure("consumer.session.timeout.ms", "10000") // the partitions of killed workers wait for it
	r.createTopic(r.name+"-out", 8, nil)
	r.startLoad(r.name, 8)
	start := func(client, id string) {
		r.start(client, "copy", r.name, newProtocol, earliest, "enable.auto.commit=false", "isolation.level=read_committed",
			"transactional.id="+id)
	}
	for _, client := range clients {
		start(client, client)
	}
	first := r.workers
	r.awaitEach(3, "copied")
	start(confluent, "fourth")
	r.awaitNewProtocol()
	r.without(r.coordinator, func() {
		// librdkafka may wait for a coordinator that Kafka no longer lists, until some broker's state changes:
		// https://github.com/confluentinc/librdkafka/issues/5511
		mayHang := func(w *worker) bool { return r.isKafka && w.client == confluent }
		r.awaitEachOf(slices.DeleteFunc(slices.Clone(r.workers), mayHang), len(r.history()), 5, "copied")
	})
	for _, w := range first {
		r.killWorker(w)
		start(w.client, w.client)
	}
	r.awaitEach(3, "copied")
	r.awaitNewProtocol()
	written := r.stopLoads()
	r.awaitCommitted(written)
	r.stop(r.workers...)
	copies := map[partition][]content{}
	for _, record := range r.readAll(r.name + "-out") {
		source := partition{r.name, record.Partition}
		copies[source] = append(copies[source], contentOf(record))
	}
	r.must(checkCopies(written, copies))
	r.Logf("%d records in %d transactions, %d aborted", len(written), len(r.history().of("copied")), len(r.history().of("aborted")))
}

// Goal: a rolling deploy moves a group to the new protocol and back, and no partition has two owners. Method: under load, one worker
// after the other is replaced; every partition must be read in each mix. whileMixed runs when one member has the new protocol.
func rollUpAndBack(r *run, strategy, javaAssignor string, whileMixed func()) {
	r.startLoad(r.name, 6)
	startClassic := func(client string) {
		name := strategy
		if client == java {
			name = "org.apache.kafka.clients.consumer." + javaAssignor
		}
		r.start(client, "consume", r.name, "group.protocol=classic", "partition.assignment.strategy="+name, earliest)
	}
	for _, client := range clients {
		startClassic(client)
	}
	r.awaitBalance()
	r.awaitStable("classic")
	for i, w := range r.workers {
		r.stop(w)
		r.start(w.client, "consume", r.name, newProtocol, earliest)
		r.awaitBalance()
		r.awaitStable("consumer")
		if i == 0 {
			whileMixed()
		}
	}
	r.awaitNewProtocol()
	for _, w := range r.workers {
		r.awaitStable("consumer")
		r.stop(w)
		startClassic(w.client)
		r.awaitBalance()
	}
	r.awaitStable("classic")
	r.finishConsuming()
}

// Goal: a static member that restarts gets its partitions back, and the others notice nothing. Method: restart one after the other.
func staticMembersRestart(r *run) {
	r.startLoad(r.name, 6)
	start := func(client string) *worker {
		return r.start(client, "consume", r.name, newProtocol, earliest, "group.instance.id="+client)
	}
	for _, client := range clients {
		start(client)
	}
	r.awaitBalance()
	r.awaitNewProtocol()
	r.awaitStable("consumer")
	for _, old := range r.workers {
		if old.client == franz {
			continue // see doc.go
		}
		before := r.history()
		r.stop(old)
		restarted := start(old.client)
		r.awaitBalance()
		if had, has := before.ownedBy(old.name), r.history().ownedBy(restarted.name); !maps.Equal(had, has) {
			r.Errorf("%s had %v, and has %v after its restart", old.client, had, has)
		}
		for _, e := range r.history()[len(before):].of("assigned", "revoked", "lost") {
			if e.worker != old.name && e.worker != restarted.name {
				r.Errorf("the restart of %s caused %v", old.name, e)
			}
		}
	}
	r.finishConsuming()
}

// Goal: the broker resolves a regular expression, also for later topics, and its range assignor keeps equal partition numbers
// together. Method: two topics that match, of which one is created later, and one that does not match.
func regexFindsTopics(r *run) {
	r.createTopic("regex-other", 3, nil)
	r.startLoad("regex-1", 3)
	for _, client := range clients {
		r.start(client, "consume", "^regex-[0-9]+$", newProtocol, earliest, "group.remote.assignor=range")
	}
	r.awaitBalance()
	r.startLoad("regex-2", 3)
	r.awaitBalance()
	r.awaitNewProtocol()
	for _, w := range r.workers {
		if owned := slices.Collect(maps.Keys(r.history().ownedBy(w.name))); len(owned) != 2 || owned[0].index != owned[1].index {
			r.Errorf("%s owns %v", w.name, owned)
		}
	}
	r.finishConsuming()
}

// awaitBalance waits until the workers own equal shares of the partitions, and all partitions are being read.
func (r *run) awaitBalance() {
	r.Helper()
	r.await("equal shares", func() error {
		r.must(r.history().checkOwners())
		for _, w := range r.workers {
			if owned := r.history().ownedBy(w.name); len(owned) != r.partitionCount()/len(r.workers) {
				return fmt.Errorf("%s owns %v", w.name, owned)
			}
		}
		return nil
	})
	r.awaitPartitions("read")
}

// awaitNewProtocol waits until the group's members are the workers, and the coordinator says that each uses the new protocol.
func (r *run) awaitNewProtocol() {
	r.Helper()
	r.await("members with the new protocol", func() error {
		response, err := (&kmsg.ConsumerGroupDescribeRequest{Groups: []string{r.name}}).RequestWith(r.Context(), r.client)
		if err != nil {
			return err
		}
		classic := func(m kmsg.ConsumerGroupDescribeResponseGroupMember) bool { return m.MemberType != 1 }
		if g := response.Groups[0]; len(g.Members) != len(r.workers) || slices.ContainsFunc(g.Members, classic) {
			return fmt.Errorf("the group is %+v", g)
		}
		return nil
	})
}

func (r *run) awaitCommitted(written map[position]content) {
	r.Helper()
	r.await("committed offsets at the end", func() error {
		committed, err := r.admin.FetchOffsets(r.Context(), r.name)
		for p, end := range endsOf(written) {
			if at := committed[p.topic][p.index].At; err == nil && at != end {
				err = fmt.Errorf("%v is at %d of %d", p, at, end)
			}
		}
		return err
	})
}

func (r *run) finishConsuming() {
	r.Helper()
	written := r.stopLoads()
	r.awaitCommitted(written)
	r.stop(r.workers...)
	h := r.history()
	r.must(errors.Join(h.checkOwners(), h.checkReads(written)))
	r.Logf("%d records, %d read again, %d assignments lost", len(written), len(h.of("read"))-len(written), len(h.of("lost")))
}
