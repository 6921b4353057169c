//go:build integration

package groups

import (
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

var shareScenarios = []scenario{
	{name: "share-workers", play: moreWorkersThanPartitions},
	{name: "share-kills", play: everyRecordIsSettled, killsNodes: true},
}

// Goal: more workers than partitions all get work, and without failures no record is delivered twice. Method: six workers with
// default settings on two partitions.
func moreWorkersThanPartitions(r *run) {
	r.configure("share.auto.offset.reset", "earliest")
	r.startLoad(r.name, 2)
	for _, client := range slices.Repeat(clients, 2) {
		r.start(client, "share", r.name)
	}
	r.awaitEach(1, "confirmed")
	r.awaitStable("share")
	r.awaitEach(20, "confirmed")
	written := r.finishSharing()
	r.must(r.history().checkShared(written, nil))
	if n := len(r.history().of("acquired")); n != len(written) {
		r.Errorf("%d deliveries of %d records", n, len(written))
	}
}

// Goal: every record is accepted or dead-lettered, and a confirmed acknowledgement is final. Method: workers accept, release and
// reject records. Workers that hold records are killed, then the coordinator, a partition leader, and the busy workers.
func everyRecordIsSettled(r *run) {
	const explicit = "share.acknowledgement.mode=explicit"
	deadLetterTopic := "dlq." + r.name
	r.createTopic(deadLetterTopic, 1, map[string]*string{"errors.deadletterqueue.group.enable": new("true")})
	r.configure("errors.deadletterqueue.topic.name", deadLetterTopic)
	r.configure("errors.deadletterqueue.copy.record.enable", "true")
	r.configure("share.auto.offset.reset", "earliest")
	r.startLoad(r.name, 3)
	var holders []*worker
	for _, client := range clients {
		r.start(client, "share", r.name, explicit)
		holders = append(holders, r.start(client, "hold", r.name, explicit))
	}
	r.awaitEachSince(0, 1, "acquired")
	for _, w := range holders {
		r.killWorker(w)
	}
	progress := func() {
		r.awaitEach(20, "confirmed")
		r.awaitPartitions("confirmed")
	}
	progress()
	r.without(r.coordinator, progress)
	r.without(r.leader, progress)
	for _, w := range r.workers {
		r.killWorker(w)
		r.start(w.client, "share", r.name, explicit)
	}
	progress()
	written := r.finishSharing()
	letters := r.readAll(deadLetterTopic)
	r.must(r.history().checkShared(written, r.sourcesOf(letters)))
	r.Logf("%d records, %d deliveries, %d dead letters", len(written), len(r.history().of("acquired")), len(letters))
}

// finishSharing stops the load, and the workers once the broker reports no lag. It returns the records that were written.
func (r *run) finishSharing() map[position]content {
	r.Helper()
	written := r.stopLoads()
	r.await("a lag of 0", func() error {
		request := kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: r.name}}}
		response, err := request.RequestWith(r.Context(), r.client)
		if err != nil {
			return err
		}
		lags := func(p kmsg.DescribeShareGroupOffsetsResponseGroupTopicPartition) bool {
			return p.Lag != 0 || p.ErrorCode != 0
		}
		if g := response.Groups[0]; len(g.Topics) != 1 || slices.ContainsFunc(g.Topics[0].Partitions, lags) {
			return fmt.Errorf("the group is %+v", g)
		}
		return nil
	})
	r.stop(r.workers...)
	return written
}

// sourcesOf returns dead letters by the position that their headers name (KIP-1191).
func (r *run) sourcesOf(letters []*kgo.Record) map[position]content {
	sources := map[position]content{}
	for _, letter := range letters {
		headers := map[string]string{}
		for _, h := range letter.Headers {
			headers[strings.TrimPrefix(h.Key, "__dlq.errors.")] = string(h.Value)
		}
		source := position{partition: partition{topic: headers["topic"]}}
		_, err := fmt.Sscan(headers["partition"]+" "+headers["offset"], &source.index, &source.offset)
		r.must(err)
		sources[source] = contentOf(letter)
	}
	return sources
}
