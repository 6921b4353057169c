package main

import (
	"context"
	"errors"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/tests/stored"
)

// usePublishing leaves a stream with every setting for publishes, a counter at 41, consumers with overlapping filters and with each
// priority policy, and the owners of settings. Stream jobs has a schedule for the year 2200, and one whose only message is erased.
func usePublishing(ctx context.Context, m *cluster.Member) error {
	nc, err := nats.Connect(m.NATSAddr())
	if err != nil {
		return err
	}
	defer nc.Close()
	js, err := jetstream.New(nc)
	if err != nil {
		return err
	}
	note := func(_ any, failed error) { err = errors.Join(err, failed) }
	note(js.CreateStream(ctx, jetstream.StreamConfig{
		Name: "hits", Subjects: []string{"hits.>"}, AllowMsgCounter: true, AllowAtomicPublish: true, AllowBatchPublish: true, FirstSeq: 1000,
		SubjectTransform: &jetstream.SubjectTransformConfig{Source: "hits.*", Destination: "hits.page.$1"},
		RePublish:        &jetstream.RePublish{Source: "hits.>", Destination: "seen.>", HeadersOnly: true},
	}))
	note(js.PublishMsg(ctx, &nats.Msg{Subject: "hits.home", Header: nats.Header{"Nats-Incr": {"41"}}}))
	for _, c := range []jetstream.ConsumerConfig{
		{Durable: "overlap", FilterSubjects: []string{"hits.page.*", "hits.*.home"}},
		{Durable: "pinned", PriorityPolicy: jetstream.PriorityPolicyPinned, PriorityGroups: []string{"g"}, PinnedTTL: time.Hour},
		{Durable: "overflow", PriorityPolicy: jetstream.PriorityPolicyOverflow, PriorityGroups: []string{"g"}},
		{Durable: "prioritized", PriorityPolicy: jetstream.PriorityPolicyPrioritized, PriorityGroups: []string{"g"}},
	} {
		note(js.CreateConsumer(ctx, "hits", c))
	}
	const owner = `{"name":"ann","host":"::1","incarnation":7,"super":true}`
	note(m.Client().CreateTopic(ctx, client.NewTopic{Name: "owned", Partitions: 1, Configs: map[string]string{
		"stream.config": `{"subjects":["$JS.EVENT.ADVISORY.STREAM.DELETED.*"],"republish":{"source":">","destination":"told.>","owner":` +
			owner + `},"advisory_owner":` + owner + `}`,
	}}))
	return errors.Join(err, leaveSchedules(ctx, m, js))
}

func leaveSchedules(ctx context.Context, m *cluster.Member, js jetstream.JetStream) error {
	s, err := js.CreateStream(ctx, jetstream.StreamConfig{Name: "jobs", Subjects: []string{"jobs.>"}, AllowMsgSchedules: true})
	if err != nil {
		return err
	}
	_, err = js.Publish(ctx, "jobs.far", []byte("far"), jetstream.WithScheduleAt(time.Date(2200, 1, 1, 0, 0, 0, 0, time.UTC)),
		jetstream.WithScheduleTarget("jobs.out"))
	if err != nil {
		return err
	}
	// Its record is from 1970, so it is due now, and next in 2069.
	headers := []record.Header{
		{Key: "Nats-Schedule", Value: []byte("@every 438000h")}, {Key: "Nats-Schedule-Target", Value: []byte("jobs.out")},
		{Key: "Nats-Rollup", Value: []byte("sub")},
	}
	c := m.Client()
	_, err = c.Produce(ctx, client.Record{Topic: "jobs", Key: []byte("rare"), Value: []byte("rare"), TimestampMs: 1, Headers: headers})
	if err == nil {
		err = stored.Await(ctx, func() error { return s.SecureDeleteMsg(ctx, 3) })
	}
	if err == nil {
		_, err = js.Publish(ctx, "jobs.last", []byte("last"))
	}
	if err != nil {
		return err
	}
	return stored.Thinned{Topic: "jobs", Values: []string{"far", "rare", "last"}}.Await(ctx, c)
}
