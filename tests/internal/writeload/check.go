package writeload

import (
	"context"
	"fmt"
	"hash/crc32"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/tests/harness"
)

// CheckIsDue reports whether the whole log is read after one of so many rounds. It grows with each, so long runs read it less often:
// what is lost stays lost.
func CheckIsDue(round, rounds int) bool { return round < 20 || round%20 == 19 || round == rounds-1 }

// Check reads the whole log and compares it with the journal. What one producer wrote has to be there in order, and once.
func Check(t *testing.T, address string, acked *Journal, opts ...kgo.Opt) (faults []error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	c := Connect(t, address, append(opts, kgo.ConsumeTopics(Topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))...)
	defer c.Close()
	var ends kadm.ListedOffsets
	harness.Await(t, limit, func() bool { // a partition may have no leader yet
		var err error
		ends, err = kadm.NewClient(c).ListEndOffsets(ctx, Topic)
		return err == nil && ends.Error() == nil
	}, "the ends of the logs")
	next := map[int32]int64{}
	found := map[At]uint32{}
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
			found[At{Partition: r.Partition, Offset: r.Offset}] = crc32.ChecksumIEEE(r.Value)
		}
	}
	return append(faults, acked.Compare(found)...)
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
