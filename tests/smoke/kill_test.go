package smoke

import (
	"flag"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/internal/writeload"
)

var kills = flag.Int("kills", 4, "how often the node is killed under load; its suite takes 8")

// Goal: kill -9 under synced load loses and tears nothing that was acknowledged, and offsets stay dense.
// Method: an idempotent producer writes checksummed values with acks=all; the process is killed at a random
// time and started again on the same directory; then everything is read back and compared with what was
// acknowledged. All rounds share one log.
func TestKillUnderLoad(t *testing.T) {
	dir := t.TempDir()
	rng := rand.New(rand.NewPCG(7, uint64(*kills)))
	var acked writeload.Journal
	s := harness.StartServer(t, dir, "--storage-bucket-bytes", "4194304")
	writeload.CreateTopic(t, s.Kafka(), 1)
	for round := range *kills {
		stop := writeload.Start(t, s.Kafka(), round, &acked)
		acked.AwaitMore(t, 200)
		time.AfterFunc(time.Duration(rng.IntN(300))*time.Millisecond, s.Kill)
		harness.Await(t, limit, func() bool { return !s.Running() }, "the end of the node")
		stop()
		s = harness.StartServer(t, dir, "--storage-bucket-bytes", "4194304")
		if !writeload.CheckIsDue(round, *kills) {
			continue
		}
		if faults := writeload.Check(t, s.Kafka(), &acked); len(faults) > 0 {
			t.Fatalf("round %d: %d faults, the first ones %v", round, len(faults), faults[:min(5, len(faults))])
		}
	}
	t.Logf("%d acknowledged records in %d rounds, all there", acked.Len(), *kills)
	s.Stop()
}

// Goal: the checker finds a lost, a changed and a doubled record. Method: give it a journal that says otherwise, and write
// records twice.
func TestCheckerFindsFaults(t *testing.T) {
	s := harness.StartServer(t, t.TempDir())
	writeload.CreateTopic(t, s.Kafka(), 1)
	var acked writeload.Journal
	stop := writeload.Start(t, s.Kafka(), 0, &acked)
	acked.AwaitMore(t, 50)
	stop()
	if faults := writeload.Check(t, s.Kafka(), &acked); len(faults) > 0 {
		t.Fatalf("nothing happened, but %v", faults)
	}
	unwritten := writeload.At{Partition: 0, Offset: 1 << 30}
	acked.Add(unwritten, 1)
	if faults := writeload.Check(t, s.Kafka(), &acked); len(faults) != 1 {
		t.Fatalf("a record that was never written was not missed: %v", faults)
	}
	var changed writeload.Journal
	first := true
	for where, sum := range acked.All() {
		if first && where != unwritten {
			first = false
			sum++
		}
		changed.Add(where, sum)
	}
	if faults := writeload.Check(t, s.Kafka(), &changed); len(faults) != 2 {
		t.Fatalf("another value than was acknowledged was not found: %v", faults)
	}
	stop = writeload.Start(t, s.Kafka(), 0, &writeload.Journal{}) // the same records once more
	harness.Await(t, limit, func() bool { return len(writeload.Check(t, s.Kafka(), &changed)) > 2 }, "records that are there twice")
	stop()
	s.Stop()
}

// Goal: a lost record is found when another one has taken its offset. Method: acknowledge both; the log has the second.
func TestJournalFindsOffsetGivenTwice(t *testing.T) {
	var acked writeload.Journal
	acked.Add(writeload.At{Partition: 0, Offset: 0}, 1)
	acked.Add(writeload.At{Partition: 0, Offset: 0}, 2)
	if faults := acked.Compare(map[writeload.At]uint32{{}: 2}); len(faults) != 1 {
		t.Errorf("faults: %v", faults)
	}
}
