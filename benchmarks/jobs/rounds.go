package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/benchmarks/measure"
)

const (
	perLine    = 8
	partitions = 2
	patience   = 20 * time.Minute      // for all rounds of a subject
	lookEvery  = 20 * time.Millisecond // at what a job has committed
)

// trial is one subject at work.
type trial struct {
	settings
	app    string
	pid    int
	client *kgo.Client
	next   func() uint64 // word; the same ones for every subject
	counts counts
}

// measure runs all rounds of a subject, under a name that is new to its server.
func (c settings) measure(s subject, out *measure.Results) (err error) {
	defer func() {
		if err != nil {
			err = fmt.Errorf("%s: %w", s.name, err)
		}
	}()
	t := &trial{settings: c, app: fmt.Sprintf("words%08x", rand.Uint32()), counts: counts{map[string]int64{}, map[string]int64{}}}
	t.next = rand.NewZipf(rand.New(rand.NewPCG(1, 1)), 1.1, 1, uint64(c.words-1)).Uint64
	t.client, err = kgo.NewClient(kgo.SeedBrokers(s.address), kgo.TransactionalID(t.app+"-input"), kgo.TransactionTimeout(time.Minute),
		kgo.DefaultProduceTopic(t.app+"-lines"), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MetadataMinAge(lookEvery),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	if err != nil {
		return err
	}
	defer t.client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	made, err := kadm.NewClient(t.client).CreateTopics(ctx, partitions, 1, nil, t.app+"-lines", t.app+"-counts")
	if err = errors.Join(err, made.Error()); err != nil {
		return err
	}
	t.client.AddConsumeTopics(t.app + "-counts")
	var wait func() error
	if t.pid, wait, err = s.start(ctx, t.app); err != nil {
		return err
	}
	ended := make(chan error)
	go func() {
		err := wait()
		cancel()
		ended <- err
	}()
	for n := -c.warm; n < c.Repetitions && err == nil; n++ {
		var figures map[string]float64
		if figures, err = t.round(ctx); err == nil && n >= 0 {
			out.Add(s.name, n, figures)
		}
	}
	cancel()
	return errors.Join(err, <-ended)
}

func (t *trial) round(ctx context.Context) (map[string]float64, error) {
	if err := t.write(ctx); err != nil {
		return nil, fmt.Errorf("write lines: %w", err)
	}
	cpu, err := measure.CPU(t.pid)
	begin := time.Now()
	if err = errors.Join(err, t.client.EndTransaction(ctx, kgo.TryCommit)); err != nil {
		return nil, fmt.Errorf("commit lines: %w", err)
	}
	resident, err := t.awaitCommitted(ctx)
	took := time.Since(begin)
	spent, cpuErr := measure.CPU(t.pid)
	if err = errors.Join(err, cpuErr); err != nil {
		return nil, err
	}
	updates, err := t.check(ctx)
	lines := float64(t.lines)
	return map[string]float64{
		"lines_per_s": lines / took.Seconds(), "lines_per_cpu_s": lines / max(spent-cpu, time.Millisecond).Seconds(),
		"resident_mb": float64(resident) / 1e6, "updates_per_line": float64(updates) / lines,
	}, err
}

// write leaves the lines of a round in an open transaction.
func (t *trial) write(ctx context.Context) error {
	if err := t.client.BeginTransaction(); err != nil {
		return err
	}
	var refused kgo.FirstErrPromise
	line := make([]string, perLine)
	for i := range t.lines {
		for w := range line {
			line[w] = fmt.Sprint("word", t.next())
			t.counts.sent[line[w]]++
		}
		t.client.Produce(ctx, &kgo.Record{Partition: int32(i % partitions), Value: []byte(strings.Join(line, " "))}, refused.Promise())
	}
	return errors.Join(t.client.Flush(ctx), refused.Err())
}

// awaitCommitted waits until the job has committed all lines and then all words, and returns the most memory that it had meanwhile.
func (t *trial) awaitCommitted(ctx context.Context) (resident int64, err error) {
	tick := time.NewTicker(lookEvery)
	defer tick.Stop()
	for _, topic := range []string{t.app + "-lines", t.app + "-words-repartition"} {
		for !t.committed(ctx, topic) {
			select {
			case <-tick.C:
			case <-ctx.Done():
				return 0, fmt.Errorf("wait for the job to commit %s: %w", topic, ctx.Err())
			}
			now, err := measure.ResidentMemory(t.pid)
			if err != nil {
				return 0, err
			}
			resident = max(resident, now)
		}
	}
	return resident, nil
}

// committed reports whether that is known of a topic. Its last offset may be the marker of a transaction, which need not be committed.
func (t *trial) committed(ctx context.Context, topic string) bool {
	admin := kadm.NewClient(t.client)
	at, err1 := admin.FetchOffsets(ctx, t.app)
	ends, err2 := admin.ListEndOffsets(ctx, topic)
	if errors.Join(err1, err2, ends.Error()) != nil || len(ends[topic]) != partitions {
		return false
	}
	for p, end := range ends[topic] {
		if at[topic][p].At < end.Offset-1 {
			return false
		}
	}
	return true
}

// check reads the output until it has the count of every word, and returns how many records that took.
func (t *trial) check(ctx context.Context) (updates int, err error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for t.counts.differ() != nil {
		f := t.client.PollFetches(ctx)
		if err := f.Err(); err != nil {
			return 0, fmt.Errorf("INVALID: %w: %w", t.counts.differ(), err)
		}
		f.EachRecord(func(r *kgo.Record) { t.counts.told[string(r.Key)] = int64(binary.BigEndian.Uint64(r.Value)) })
		updates += f.NumRecords()
	}
	return updates, nil
}

// counts are how often each word was sent, and what the job has last told of it.
type counts struct{ sent, told map[string]int64 }

func (c counts) differ() error {
	for word, n := range c.sent {
		if c.told[word] != n {
			return fmt.Errorf("%s was sent %d times and counted %d times", word, n, c.told[word])
		}
	}
	if len(c.told) != len(c.sent) {
		return fmt.Errorf("%d words were sent and %d counted", len(c.sent), len(c.told))
	}
	return nil
}
