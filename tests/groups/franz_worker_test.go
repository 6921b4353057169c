//go:build integration

package groups

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// franzWorker is the worker of doc.go with franz-go. The test binary runs it as a process of its own.
type franzWorker struct {
	name, topic string
	properties  map[string]string
}

func runFranzWorker(args []string) error {
	w := franzWorker{name: args[0], topic: args[2], properties: map[string]string{}}
	for _, property := range args[3:] {
		key, value, _ := strings.Cut(property, "=")
		w.properties[key] = value
	}
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin) // an error ends the input too
		stop()
	}()
	return map[string]func(context.Context) error{"consume": w.consume, "copy": w.copy, "share": w.share, "hold": w.hold}[args[1]](ctx)
}

func (w franzWorker) options(more ...kgo.Opt) []kgo.Opt {
	return append(more, kgo.SeedBrokers(strings.Split(w.properties["bootstrap.servers"], ",")...), kgo.ConsumeTopics(w.topic),
		kgo.ClientID(w.name), kgo.WithLogger(kgo.BasicLogger(os.Stderr, kgo.LogLevelWarn, nil)))
}

func (w franzWorker) groupOptions(more ...kgo.Opt) []kgo.Opt {
	options := w.options(kgo.ConsumerGroup(w.properties["group.id"]), kgo.OnPartitionsAssigned(w.reporter("assigned")),
		kgo.OnPartitionsRevoked(w.reporter("revoked")), kgo.OnPartitionsLost(w.reporter("lost")))
	if w.properties["group.protocol"] == "consumer" {
		options = append(options, kgo.ServerSideBalancer())
	}
	if w.properties["partition.assignment.strategy"] == "range" || w.properties["group.remote.assignor"] == "range" {
		options = append(options, kgo.Balancers(kgo.RangeBalancer()))
	}
	if id := w.properties["group.instance.id"]; id != "" {
		options = append(options, kgo.InstanceID(id))
	}
	if strings.HasPrefix(w.topic, "^") {
		options = append(options, kgo.ConsumeRegex(), kgo.MetadataMaxAge(5*time.Second)) // it joins once it has seen a match
	}
	return append(options, more...)
}

func (w franzWorker) reporter(kind string) func(context.Context, *kgo.Client, map[string][]int32) {
	return func(ctx context.Context, client *kgo.Client, topics map[string][]int32) {
		if kind == "revoked" && w.properties["transactional.id"] == "" { // as the default callback does
			logError(client.CommitUncommittedOffsets(ctx))
		}
		for topic, partitions := range topics {
			for _, p := range partitions {
				fmt.Println(w.name, kind, topic, p)
			}
		}
	}
}

func (w franzWorker) report(kind string, r *kgo.Record) {
	fmt.Println(w.name, kind, r.Topic, r.Partition, r.Offset, r.DeliveryCount())
}

func logError(err error) {
	if err != nil && !errors.Is(err, context.Canceled) {
		fmt.Fprintln(os.Stderr, err)
	}
}

// recordsOf only logs errors: franz-go also reports those from which it recovers by itself.
func recordsOf(fetches kgo.Fetches) []*kgo.Record {
	logError(fetches.Err())
	return fetches.Records()
}

func (w franzWorker) consume(ctx context.Context) error {
	client, err := kgo.NewClient(w.groupOptions(kgo.BlockRebalanceOnPoll())...)
	if err != nil {
		return err
	}
	defer client.Close()
	for ctx.Err() == nil {
		for _, r := range recordsOf(client.PollFetches(ctx)) {
			w.report("read", r)
		}
		client.AllowRebalance()
	}
	return nil
}

// copy begins a new session if a transaction could not reach a killed broker. franz-go gives up then, and passes on only the error's text.
func (w franzWorker) copy(ctx context.Context) error {
	for ctx.Err() == nil {
		err := w.copyInSession(ctx)
		if err == nil || !strings.Contains(err.Error(), "unable to dial") {
			return err
		}
		logError(err)
	}
	return nil
}

func (w franzWorker) copyInSession(ctx context.Context) error {
	session, err := kgo.NewGroupTransactSession(w.groupOptions(kgo.TransactionalID(w.properties["transactional.id"]),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.RecordPartitioner(kgo.ManualPartitioner()))...)
	if err != nil {
		return err
	}
	defer session.Close()
	if _, _, err := session.Client().ProducerID(ctx); err != nil { // aborts the open transaction of a killed predecessor
		return err
	}
	for ctx.Err() == nil {
		var copies []*kgo.Record
		for _, r := range recordsOf(session.PollFetches(ctx)) {
			copies = append(copies, &kgo.Record{Topic: w.topic + "-out", Partition: r.Partition, Key: r.Key, Value: r.Value})
		}
		if len(copies) == 0 {
			continue
		}
		if err := session.Begin(); err != nil {
			return err
		}
		failure := session.ProduceSync(context.Background(), copies...).FirstErr()
		logError(failure)
		<-time.After(200 * time.Millisecond) // so that a kill is likely to hit an open transaction
		committed, err := session.End(context.Background(), failure == nil)
		if err != nil {
			return err
		}
		fmt.Println(w.name, map[bool]string{true: "copied", false: "aborted"}[committed])
	}
	return nil
}

func (w franzWorker) outcome(r *kgo.Record) kgo.AckStatus {
	switch key := string(r.Key); {
	case w.properties["share.acknowledgement.mode"] == "":
	case key == "reject":
		return kgo.AckReject
	case key == "release", key == "retry" && r.DeliveryCount() == 1:
		return kgo.AckRelease
	}
	return kgo.AckAccept
}

func (w franzWorker) share(ctx context.Context) error {
	var failed sync.Map // the partitions with an error since the last poll
	noteFailures := kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) {
		for _, result := range results {
			if result.Err != nil {
				logError(result.Err)
				failed.Store(result.Partition, true)
			}
		}
	})
	client, err := kgo.NewClient(w.options(kgo.ShareGroup(w.properties["group.id"]), noteFailures)...)
	if err != nil {
		return err
	}
	defer client.Close()
	for ctx.Err() == nil {
		failed.Clear()
		var accepted []*kgo.Record
		for _, r := range recordsOf(client.PollFetches(ctx)) {
			w.report("acquired", r)
			if w.outcome(r) == kgo.AckAccept {
				w.report("accepted", r)
				accepted = append(accepted, r)
			}
			r.Ack(w.outcome(r))
		}
		if err := client.FlushAcks(context.Background()); err != nil {
			return err
		}
		for _, r := range accepted {
			if _, unknown := failed.Load(r.Partition); !unknown {
				w.report("confirmed", r)
			}
		}
	}
	return nil
}

func (w franzWorker) hold(ctx context.Context) error {
	client, err := kgo.NewClient(w.options(kgo.ShareGroup(w.properties["group.id"]))...)
	if err != nil {
		return err
	}
	defer client.Close()
	var records []*kgo.Record
	for len(records) == 0 && ctx.Err() == nil {
		records = recordsOf(client.PollFetches(ctx))
	}
	for _, r := range records {
		w.report("acquired", r)
	}
	<-ctx.Done()
	return nil
}
