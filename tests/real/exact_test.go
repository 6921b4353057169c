//go:build integration

package real

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/tests/harness"
)

// Goal: kill -9 in the middle of a word count with ExactlyOnce changes no count, repeats no output for a read_committed consumer,
// and wipes no rows. Method: 50,000 lines for each kill, which is a million for a merge; the updates of each word are compared
// with a batch count.
func TestWordCountExactlyOnce(t *testing.T) {
	rng := rand.New(rand.NewPCG(21, uint64(*kills)))
	word := rand.NewZipf(rng, 1.1, 1, 9999).Uint64
	lines := entriesOf(50_000, func() string { return fmt.Sprintf("w%d w%d", word(), word()) })
	if faults := sumUnderKills(t, summing{ExactlyOnce: true}, lines, rng); len(faults) > 0 {
		t.Fatalf("%d faults, the first: %s", len(faults), faults[0])
	}
}

// Goal: kill -9 neither makes nor loses money in a topology with ExactlyOnce, and books no transfer twice. Method: transfers
// between accounts in several partitions; every balance that a read_committed consumer sees is the one before and one of the
// account's amounts, each of which comes once.
func TestBankExactlyOnce(t *testing.T) {
	rng := rand.New(rand.NewPCG(22, uint64(*kills)))
	if faults := sumUnderKills(t, summing{ExactlyOnce: true}, transfers(rng), rng); len(faults) > 0 {
		t.Fatalf("%d faults, the first: %s", len(faults), faults[0])
	}
}

// Goal: without ExactlyOnce updates come again after kill -9, and every sum is right all the same. Method: the same transfers; the last
// update of each account is compared with the batch sum. That others are found twice is the control of the two tests above.
func TestSumsAreExactByDefault(t *testing.T) {
	rng := rand.New(rand.NewPCG(23, uint64(*kills)))
	for range 5 { // all kills may fall on commits
		if faults := sumUnderKills(t, summing{}, transfers(rng), rng); len(faults) > 0 {
			return
		}
	}
	t.Fatal("no update has come twice")
}

func transfers(rng *rand.Rand) []string {
	return entriesOf(10_000, func() string {
		amount := 1 + rng.IntN(1_000_000)
		return fmt.Sprintf("a%d=%d a%d=%d", rng.IntN(50), -amount, rng.IntN(50), amount)
	})
}

// entriesOf makes the given number of entries for each kill.
func entriesOf(each int, next func() string) []string {
	if testing.Short() {
		each /= 10
	}
	all := make([]string, each**kills)
	for i := range all {
		all[i] = next()
	}
	return all
}

// sumUnderKills has entries summed up by nodes that kill themselves, and by a last one that does not. A wrong last sum fails the
// test; what else is wrong with the updates is returned. The entries come in parts, so that no incarnation runs out of them
// before its kill.
func sumUnderKills(t *testing.T, s summing, all []string, rng *rand.Rand) (faults []string) {
	t.Helper()
	s.Dir = t.TempDir()
	each := len(all) / *kills
	for part := range slices.Chunk(all, each) {
		idle := summing{Dir: s.Dir, Idle: true}.start(t)
		writeEntries(t, idle.Kafka(), part)
		idle.Kill()
		s.KillAfter, s.KillDelay = int64(each/2+rng.IntN(each)), time.Duration(rng.IntN(10_000))*time.Microsecond
		life := s.start(t)
		if life.End() != -1 || strings.Contains(life.Log(), "wiped") {
			t.Fatalf("a life has not ended by its kill, or has wiped rows:\n%s", life.Log())
		}
	}
	s.KillAfter = 0
	last := s.start(t)
	defer last.Stop()
	return verifyUpdates(t, all, readUpdates(t, last))
}

func writeEntries(t *testing.T, address string, part []string) {
	t.Helper()
	c, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.AllowAutoTopicCreation(), kgo.DefaultProduceTopic(entries.Name),
		kgo.RecordPartitioner(kgo.RoundRobinPartitioner()), kgo.ProducerBatchMaxBytes(16<<10), kgo.MaxBufferedRecords(len(part)))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	records := make([]*kgo.Record, len(part))
	for i, entry := range part {
		records[i] = kgo.StringRecord(entry)
	}
	if err := c.ProduceSync(t.Context(), records...).FirstErr(); err != nil {
		t.Fatal(err)
	}
}

// readUpdates waits until all is summed up, and returns the sums that a read_committed consumer sees, by key.
func readUpdates(t *testing.T, s *harness.Server) map[string][]int64 {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	c, err := kgo.NewClient(kgo.SeedBrokers(s.Kafka()), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	admin := kadm.NewClient(c)
	for _, topic := range []string{entries.Name, "summing-sums-repartition"} { // once the first is done, the second grows no more
		harness.Await(t, limit, func() bool { return allCommitted(ctx, admin, topic) }, "all of %s to be committed", topic)
	}
	ends, err := admin.ListEndOffsets(ctx, updates.Name)
	if err != nil {
		t.Fatal(err)
	}
	c.AddConsumeTopics(updates.Name)
	seen := map[string][]int64{}
	for left := ends[updates.Name]; len(left) > 0; {
		f := c.PollFetches(ctx)
		if err := f.Err(); err != nil {
			t.Fatalf("%v, and %v are not read:\n%s", err, left, s.Log())
		}
		f.EachRecord(func(r *kgo.Record) {
			if sum, err := serde.Int64.Decode(r.Value, serde.Info{}); err == nil && !r.Attrs.IsControl() {
				seen[string(r.Key)] = append(seen[string(r.Key)], sum)
			}
			if r.Offset >= left[r.Partition].Offset-1 {
				delete(left, r.Partition)
			}
		})
	}
	return seen
}

// allCommitted reports whether the application stands at the end of a topic, to which no transaction is being written.
func allCommitted(ctx context.Context, admin *kadm.Client, topic string) bool {
	committed, err1 := admin.FetchOffsets(kadm.RequireStable(ctx), "summing")
	ends, err2 := admin.ListEndOffsets(ctx, topic)
	open, err3 := admin.ListTransactions(ctx, nil, []string{"Ongoing", "PrepareCommit", "PrepareAbort"})
	done := err1 == nil && err2 == nil && err3 == nil && ends.Error() == nil && len(open) == 0
	ends.Each(func(end kadm.ListedOffset) {
		at, _ := committed.Lookup(topic, end.Partition)
		done = done && at.At == end.Offset
	})
	return done
}

// verifyUpdates compares the steps between the sums of each key with its amounts. Their order depends on the partitions.
func verifyUpdates(t *testing.T, all []string, seen map[string][]int64) (faults []string) {
	t.Helper()
	want := map[string][]int64{}
	for _, entry := range all {
		for key, amount := range amountsOf(entry) {
			want[key] = append(want[key], amount)
		}
	}
	if len(seen) != len(want) {
		t.Fatalf("%d keys have updates, %d have amounts", len(seen), len(want))
	}
	for key, amounts := range want {
		var sum int64
		for _, amount := range amounts {
			sum += amount
		}
		steps := slices.Clone(seen[key])
		if last := steps[len(steps)-1]; last != sum {
			t.Fatalf("the sum of %s is %d, its amounts make %d", key, last, sum)
		}
		for i := 1; i < len(steps); i++ {
			steps[i] -= seen[key][i-1]
		}
		slices.Sort(steps)
		if slices.Sort(amounts); !slices.Equal(steps, amounts) {
			faults = append(faults, fmt.Sprintf("the %d updates of %s are not its %d amounts", len(steps), key, len(amounts)))
		}
	}
	return faults
}
