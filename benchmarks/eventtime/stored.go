package main

import (
	"context"
	_ "embed" // the job in Java
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/millstream-io/millstream/benchmarks/jobs/rounds"
	"github.com/millstream-io/millstream/cluster/host"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/tests/kafkaserver"
	"github.com/millstream-io/millstream/topology"
)

//go:embed Hours.java
var javaSource []byte

// besideStreams counts the same stored visits with each system, as a new application in each repetition.
func (c settings) besideStreams(ctx context.Context) error {
	jars, err := kafkaserver.Jars("java", "")
	if errors.Is(err, kafkaserver.ErrMissing) {
		c.out.Note("left out: %v", err)
		return nil
	}
	source := filepath.Join(c.dir, "Hours.java")
	if err := errors.Join(err, os.WriteFile(source, javaSource, 0o600)); err != nil {
		return err
	}
	k, err := kafkaserver.Launch(kafkaserver.Options{Dir: c.dir})
	if err != nil {
		return err
	}
	defer k.Stop()
	c.out.Note("Kafka Streams and Apache Kafka %s", filepath.Base(filepath.Dir(jars)))
	producer, err := connect(k.Address)
	if err != nil {
		return err
	}
	defer producer.Close()
	if err = createTopic(ctx, kadm.NewClient(producer), "visits"); err == nil {
		err = writeVisits(ctx, producer, "visits", c.stored)
	}
	streams := func(ctx context.Context, app string) (func() error, error) {
		_, wait, err := rounds.Child(ctx, "java", "-Dorg.slf4j.simpleLogger.defaultLogLevel=error", "-cp", jars, source, "application.id="+app,
			"bootstrap.servers="+k.Address, "state.dir="+filepath.Join(c.dir, app), "commit.interval.ms=100")
		return wait, err
	}
	job := func(ctx context.Context, app string) (func() error, error) {
		topo, err := hours(app)
		return func() error {
			return host.Run(ctx, host.Config{Address: k.Address, Dir: filepath.Join(c.dir, app)}, topo)
		}, err
	}
	for n := 0; n < c.Repetitions && err == nil; n++ {
		err = errors.Join(c.count(ctx, k.Address, "streams", n, streams), c.count(ctx, k.Address, "job", n, job))
	}
	return err
}

func createTopic(ctx context.Context, admin *kadm.Client, name string) error {
	_, err := admin.CreateTopic(ctx, 3, 1, map[string]*string{"retention.ms": new("-1")}, name)
	return err
}

// hours is Hours.java as a topology.
func hours(app string) (*topology.Topology, error) {
	b := topology.NewBuilder(app)
	visits := topology.From(b, topology.NewTopic("visits", serde.String, serde.String))
	pages := topology.SelectKey(visits, serde.String, func(_, page string) string { return page }).Repartition("pages").GroupByKey()
	store := topology.WindowKV("hours", serde.String, serde.Int64)
	counts := topology.CountWindowed(pages, topology.Tumbling(time.Hour).Grace(time.Minute), store).ToStream()
	topology.Map(counts, func(w topology.Windowed[string], n int64) (string, string) {
		return fmt.Sprint(w.Key, w.Start.UnixMilli()), fmt.Sprint(n)
	}).To(topology.NewTopic(app+"-counts", serde.String, serde.String))
	return b.Build()
}

// count runs an application until it has committed both its inputs to their ends, and sums its final counts.
func (c settings) count(
	ctx context.Context, address, subject string, repetition int, start func(context.Context, string) (func() error, error),
) error {
	app := fmt.Sprint(subject, repetition)
	reader, err := connect(address)
	if err != nil {
		return err
	}
	defer reader.Close()
	admin := kadm.NewClient(reader)
	running, stop := context.WithCancel(ctx)
	defer stop()
	if err := createTopic(ctx, admin, app+"-counts"); err != nil {
		return err
	}
	wait, err := start(running, app)
	if err != nil {
		return err
	}
	ended := make(chan error, 1)
	go func() { ended <- wait() }()
	for !caughtUp(ctx, admin, app) && len(ended) == 0 && err == nil {
		err = backoff.Sleep(ctx, 100*time.Millisecond)
	}
	if stop(); errors.Join(err, <-ended) != nil {
		return fmt.Errorf("%s has not run to its end", app)
	}
	reader.AddConsumeTopics(app + "-counts")
	counts, sum := map[string]int{}, 0
	for more := true; more; { // all writers have stopped
		poll, cancel := context.WithTimeout(ctx, 2*time.Second)
		records := reader.PollFetches(poll).Records()
		cancel()
		for _, r := range records {
			n, _ := strconv.Atoi(string(r.Value)) // an invalid value is missing from the sum
			sum, counts[string(r.Key)] = sum+n-counts[string(r.Key)], n
		}
		more = len(records) > 0
	}
	c.out.Add(fmt.Sprint(c.stored, " stored/", subject), repetition, map[string]float64{"counted_records": float64(sum)})
	return nil
}

func caughtUp(ctx context.Context, admin *kadm.Client, app string) bool {
	for _, topic := range []string{"visits", app + "-pages-repartition"} { // in this order: the second is complete when the first is read
		committed, err1 := admin.FetchOffsets(ctx, app)
		ends, err2 := admin.ListEndOffsets(ctx, topic)
		if errors.Join(err1, err2, ends.Error()) != nil || len(ends[topic]) == 0 {
			return false
		}
		for p, end := range ends[topic] {
			if at, _ := committed.Lookup(topic, p); at.At < end.Offset {
				return false
			}
		}
	}
	return true
}
