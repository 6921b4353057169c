package real

import (
	"context"
	"flag"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/tests/harness"
)

var kills = flag.Int("kills", 4, "how often the member is killed under load; a merge is tested with 8")

// limit bounds the waits of one round; it is generous, because the machine may be busy.
const limit = 2 * time.Minute

const (
	topic      = "load"
	partitions = 3
)

// readsBack reports whether the whole log is read after a round. It grows with each, so long runs read it less often: what is
// lost stays lost.
func readsBack(round int) bool { return round < 20 || round%20 == 19 || round == *kills-1 }

// Goal: kill -9 under synced load loses and tears nothing that was acknowledged, and offsets stay dense.
// Method: an idempotent producer writes checksummed values with acks=all; the process is killed at a random
// time and started again on the same directory; then everything is read back and compared with what was
// acknowledged. All rounds share one log.
func TestKillUnderLoad(t *testing.T) {
	dir := t.TempDir()
	rng := rand.New(rand.NewPCG(7, uint64(*kills)))
	var acked journal
	s := harness.StartServer(t, dir, "--storage-bucket-bytes", "4194304")
	create(t, s.Kafka())
	for round := range *kills {
		stop := load(t, s.Kafka(), round, &acked)
		acked.awaitMore(t, 200)
		time.AfterFunc(time.Duration(rng.IntN(300))*time.Millisecond, s.Kill)
		acked.awaitQuiet(t, s)
		stop()
		s = harness.StartServer(t, dir, "--storage-bucket-bytes", "4194304")
		if !readsBack(round) {
			continue
		}
		if faults := check(t, s.Kafka(), &acked); len(faults) > 0 {
			t.Fatalf("round %d: %d faults, the first ones %v", round, len(faults), faults[:min(5, len(faults))])
		}
	}
	t.Logf("%d acknowledged records in %d rounds, all there", acked.len(), *kills)
	s.Stop()
}

// Goal: the checker finds a lost, a changed and a doubled record. Method: give it a journal that says otherwise, and write
// records twice.
func TestCheckerFindsFaults(t *testing.T) {
	s := harness.StartServer(t, t.TempDir())
	create(t, s.Kafka())
	var acked journal
	stop := load(t, s.Kafka(), 0, &acked)
	acked.awaitMore(t, 50)
	stop()
	if faults := check(t, s.Kafka(), &acked); len(faults) > 0 {
		t.Fatalf("nothing happened, but %v", faults)
	}
	acked.add(at{0, 1 << 30}, 1)
	if faults := check(t, s.Kafka(), &acked); len(faults) != 1 {
		t.Fatalf("a record that was never written was not missed: %v", faults)
	}
	for where := range acked.values {
		acked.values[where]++
		break
	}
	if faults := check(t, s.Kafka(), &acked); len(faults) != 2 {
		t.Fatalf("another value than was acknowledged was not found: %v", faults)
	}
	stop = load(t, s.Kafka(), 0, &journal{}) // the same records once more
	harness.Await(t, limit, func() bool { return len(check(t, s.Kafka(), &acked)) > 2 }, "records that are there twice")
	stop()
	s.Stop()
}

func create(t *testing.T, address string) { createWith(t, address, 1) }

func createWith(t *testing.T, address string, replicas int16, opts ...kgo.Opt) {
	t.Helper()
	c := connect(t, address, opts...)
	defer c.Close()
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	if _, err := kadm.NewClient(c).CreateTopic(ctx, partitions, replicas, nil, topic); err != nil {
		t.Fatal(err)
	}
}

// connect makes a client of one member, or of several with commas.
func connect(t *testing.T, address string, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	usual := []kgo.Opt{kgo.SeedBrokers(strings.Split(address, ",")...), kgo.MetadataMinAge(100 * time.Millisecond)}
	c, err := kgo.NewClient(append(usual, opts...)...)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// load writes until it is stopped. What is acknowledged goes into the journal.
func load(t *testing.T, address string, round int, acked *journal, opts ...kgo.Opt) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	c := connect(t, address, append([]kgo.Opt{
		kgo.DefaultProduceTopic(topic), kgo.RequiredAcks(kgo.AllISRAcks()),
		kgo.ProducerLinger(time.Millisecond), kgo.MaxBufferedRecords(2000), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()),
	}, opts...)...)
	var running sync.WaitGroup
	running.Add(1)
	go func() {
		defer running.Done()
		for i := 0; ctx.Err() == nil; i++ {
			c.Produce(ctx, &kgo.Record{Value: valueOf(round, i)}, func(r *kgo.Record, err error) {
				if err == nil {
					acked.add(at{r.Partition, r.Offset}, crc32.ChecksumIEEE(r.Value))
				}
			})
		}
	}()
	return func() {
		cancel()
		running.Wait()
		c.Close()
	}
}

// valueOf is what the producer of a round writes as its record i: checksummed, and of any length.
func valueOf(round, i int) []byte {
	value := fmt.Appendf(nil, "%d/%d %0*d", round, i, i%900, i)
	return fmt.Appendf(value, " %08x", crc32.ChecksumIEEE(value))
}

// check reads the whole log and compares it with the journal. What one producer wrote has to be there in order, and once.
func check(t *testing.T, address string, acked *journal, opts ...kgo.Opt) (faults []error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	c := connect(t, address, append(opts, kgo.ConsumeTopics(topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))...)
	defer c.Close()
	var ends kadm.ListedOffsets
	harness.Await(t, limit, func() bool { // a partition may have no leader yet
		var err error
		ends, err = kadm.NewClient(c).ListEndOffsets(ctx, topic)
		return err == nil && ends.Error() == nil
	}, "the ends of the logs")
	next := map[int32]int64{}
	found := map[at]uint32{}
	sent := order{}
	for left := total(ends); left > 0; {
		f := c.PollFetches(ctx)
		if err := f.Err(); err != nil {
			t.Fatalf("read back: %v", err)
		}
		for _, r := range f.Records() {
			left--
			if r.Offset != next[r.Partition] {
				faults = append(faults, fmt.Errorf("%d@%d came, want offset %d", r.Partition, r.Offset, next[r.Partition]))
			}
			next[r.Partition] = r.Offset + 1
			if err := whole(r.Value); err != nil {
				faults = append(faults, fmt.Errorf("%d@%d is torn: %w", r.Partition, r.Offset, err))
			}
			if err := sent.next(r); err != nil {
				faults = append(faults, err)
			}
			found[at{r.Partition, r.Offset}] = crc32.ChecksumIEEE(r.Value)
		}
	}
	return append(faults, acked.compare(found)...)
}

// order is the number of the last record by partition and round: each round has a producer of its own, which counts.
type order map[[2]int]int

// next returns what is wrong with the place of a record.
func (o order) next(r *kgo.Record) error {
	var round, i int
	if _, err := fmt.Sscanf(string(r.Value), "%d/%d", &round, &i); err != nil {
		return fmt.Errorf("%d@%d was written by nobody: %w", r.Partition, r.Offset, err)
	}
	of := [2]int{int(r.Partition), round}
	if last, some := o[of]; some && i <= last {
		return fmt.Errorf("%d@%d is record %d of round %d, after record %d", r.Partition, r.Offset, i, round, last)
	}
	o[of] = i
	return nil
}

func total(ends kadm.ListedOffsets) (n int64) {
	ends.Each(func(o kadm.ListedOffset) { n += o.Offset })
	return n
}

// whole verifies the checksum that ends every value.
func whole(value []byte) error {
	if len(value) < 9 {
		return fmt.Errorf("value of %d bytes", len(value))
	}
	body, sum := value[:len(value)-9], string(value[len(value)-8:])
	if want := fmt.Sprintf("%08x", crc32.ChecksumIEEE(body)); sum != want {
		return fmt.Errorf("checksum %s, want %s", sum, want)
	}
	return nil
}
