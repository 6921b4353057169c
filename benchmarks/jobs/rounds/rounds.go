package rounds

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/benchmarks/measure"
)

const (
	perLine    = 8
	partitions = 2
	timeLimit  = 5 * time.Minute       // for a round
	pollEvery  = 20 * time.Millisecond // for the job's committed offsets
)

// Start runs the application app until ctx ends. It returns the process id, and a function that waits for the application to end.
type Start func(ctx context.Context, app string) (pid int, wait func() error, err error)

// Subject is one way to count the words of the topic APP-lines into APP-counts, as the group APP.
type Subject struct {
	Address string // of the server
	Start   Start
	App     string // a name that is new to the server; generated if empty
	Direct  bool   // it counts without repartitioning, so has no topic APP-words-repartition
	Server  int    // a process whose CPU time and memory are added to the job's; 0 for none
}

// Job is a running subject.
type Job struct {
	Subject
	lines  int
	pids   []int
	client *kgo.Client
	next   func() uint64 // the next word; every subject gets the same sequence
	counts counts
	ended  chan struct{}
	stop   func() error
}

// Begin creates the topics and starts a subject. lines is the size of a round, and words the number of distinct words. The caller
// stops the job.
func Begin(s Subject, lines, words int) (_ *Job, err error) {
	s.App = cmp.Or(s.App, fmt.Sprintf("words%08x", rand.Uint32()))
	j := &Job{Subject: s, lines: lines, counts: counts{map[string]int64{}, map[string]int64{}}, ended: make(chan struct{})}
	j.next = rand.NewZipf(rand.New(rand.NewPCG(1, 1)), 1.1, 1, uint64(words-1)).Uint64
	j.client, err = kgo.NewClient(kgo.SeedBrokers(s.Address), kgo.TransactionalID(j.App+"-input"), kgo.TransactionTimeout(time.Minute),
		kgo.DefaultProduceTopic(j.App+"-lines"), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MetadataMinAge(pollEvery),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(context.Background())
	defer func() {
		if err != nil {
			cancel()
			j.client.Close()
		}
	}()
	made, err := kadm.NewClient(j.client).CreateTopics(ctx, partitions, 1, nil, j.App+"-lines", j.App+"-counts")
	if err = errors.Join(err, made.Error()); err != nil {
		return nil, err
	}
	j.client.AddConsumeTopics(j.App + "-counts")
	pid, wait, err := s.Start(ctx, j.App)
	if err != nil {
		return nil, err
	}
	j.pids = []int{pid}
	if s.Server != 0 {
		j.pids = append(j.pids, s.Server)
	}
	var failed error
	go func() {
		failed = wait()
		close(j.ended)
	}()
	j.stop = sync.OnceValue(func() error {
		cancel()
		<-j.ended
		j.client.Close()
		return failed
	})
	return j, nil
}

// Stop ends the job and waits for that. It is idempotent. Error: why the job failed.
func (j *Job) Stop() error { return j.stop() }

// Round runs one more round, and returns its metrics. A wrong count or a failed job is an error, and stops the job.
func (j *Job) Round() (map[string]float64, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeLimit)
	var watching sync.WaitGroup
	watching.Go(func() {
		select {
		case <-j.ended:
			cancel()
		case <-ctx.Done():
		}
	})
	figures, err := j.round(ctx)
	cancel()
	watching.Wait()
	if err != nil {
		return nil, errors.Join(err, j.Stop())
	}
	return figures, nil
}

// sum adds up one measurement over the processes.
func sum[N time.Duration | int64](pids []int, of func(pid int) (N, error)) (all N, err error) {
	for _, pid := range pids {
		n, err := of(pid)
		if err != nil {
			return 0, err
		}
		all += n
	}
	return all, nil
}

func (j *Job) round(ctx context.Context) (map[string]float64, error) {
	if err := j.write(ctx); err != nil {
		return nil, fmt.Errorf("write lines: %w", err)
	}
	cpu, err := sum(j.pids, measure.CPU)
	begin := time.Now()
	if err = errors.Join(err, j.client.EndTransaction(ctx, kgo.TryCommit)); err != nil {
		return nil, fmt.Errorf("commit lines: %w", err)
	}
	resident, err := j.awaitCommitted(ctx)
	took := time.Since(begin)
	spent, cpuErr := sum(j.pids, measure.CPU)
	if err = errors.Join(err, cpuErr); err != nil {
		return nil, err
	}
	updates, err := j.check(ctx)
	lines := float64(j.lines)
	return map[string]float64{
		"lines_per_s": lines / took.Seconds(), "lines_per_cpu_s": lines / max(spent-cpu, time.Millisecond).Seconds(),
		"resident_mb": float64(resident) / 1e6, "updates_per_line": float64(updates) / lines,
	}, err
}

// write leaves the lines of a round in an open transaction.
func (j *Job) write(ctx context.Context) error {
	if err := j.client.BeginTransaction(); err != nil {
		return err
	}
	var refused kgo.FirstErrPromise
	line := make([]string, perLine)
	for i := range j.lines {
		for w := range line {
			line[w] = fmt.Sprint("word", j.next())
			j.counts.sent[line[w]]++
		}
		j.client.Produce(ctx, &kgo.Record{Partition: int32(i % partitions), Value: []byte(strings.Join(line, " "))}, refused.Promise())
	}
	return errors.Join(j.client.Flush(ctx), refused.Err())
}

// awaitCommitted waits until the job has committed all lines and then all words, and returns its peak memory meanwhile.
func (j *Job) awaitCommitted(ctx context.Context) (resident int64, err error) {
	tick := time.NewTicker(pollEvery)
	defer tick.Stop()
	topics := []string{j.App + "-lines"}
	if !j.Direct {
		topics = append(topics, j.App+"-words-repartition")
	}
	for _, topic := range topics {
		for !j.committed(ctx, topic) {
			select {
			case <-tick.C:
			case <-ctx.Done():
				return 0, fmt.Errorf("wait for the job to commit %s: %w", topic, ctx.Err())
			}
			now, err := sum(j.pids, measure.ResidentMemory)
			if err != nil {
				return 0, err
			}
			resident = max(resident, now)
		}
	}
	return resident, nil
}

// committed reports whether the job is known to have committed all of a topic. The last offset may be a transaction marker, which
// need not be committed.
func (j *Job) committed(ctx context.Context, topic string) bool {
	admin := kadm.NewClient(j.client)
	at, err1 := admin.FetchOffsets(ctx, j.App)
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
func (j *Job) check(ctx context.Context) (updates int, err error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for j.counts.differ() != nil {
		f := j.client.PollFetches(ctx)
		if err := f.Err(); err != nil {
			return 0, fmt.Errorf("INVALID: %w: %w", j.counts.differ(), err)
		}
		f.EachRecord(func(r *kgo.Record) { j.counts.reported[string(r.Key)] = int64(binary.BigEndian.Uint64(r.Value)) })
		updates += f.NumRecords()
	}
	return updates, nil
}

// counts are how often each word was sent, and the last count that the job has written for it.
type counts struct{ sent, reported map[string]int64 }

func (c counts) differ() error {
	for word, n := range c.sent {
		if c.reported[word] != n {
			return fmt.Errorf("%s was sent %d times and counted %d times", word, n, c.reported[word])
		}
	}
	if len(c.reported) != len(c.sent) {
		return fmt.Errorf("%d words were sent and %d counted", len(c.sent), len(c.reported))
	}
	return nil
}
