package segment_test

import (
	"testing"

	"github.com/millstream-io/millstream/partition/segment"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// earlySeeker leads every search to index 5. The entries before holder end at offset 9, and the log ends with index 8.
type earlySeeker struct {
	state.LogStore
	holder, damaged uint64
}

func (earlySeeker) Seek(record.ReplicaID, record.Offset) (uint64, error) { return 5, nil }

func (s earlySeeker) Entries(_ record.ReplicaID, lo, _ uint64, _ int, _ []state.Entry) ([]state.Entry, error) {
	switch {
	case lo > 8:
		return nil, fault.New(fault.OffsetOutOfRange, "behind the log")
	case lo == s.damaged:
		return nil, fault.New(fault.CorruptRecord, "damaged")
	case lo < s.holder:
		return []state.Entry{{Index: lo, Base: 10, Last: 9}}, nil
	}
	return []state.Entry{{Index: lo, Base: 10, Last: 10}}, nil
}

// Goal: a log is cut behind entries without offsets, and neither damage nor the end of the log is an error.
func TestSeekFirst(t *testing.T) {
	for _, c := range []struct{ first, holder, damaged, want uint64 }{{1, 5, 0, 5}, {1, 7, 0, 7}, {1, 99, 0, 9}, {1, 7, 6, 6}, {5, 7, 0, 5}} {
		if got, err := segment.SeekFirst(earlySeeker{holder: c.holder, damaged: c.damaged}, 1, c.first, 10); got != c.want || err != nil {
			t.Errorf("%+v: got %d, %v", c, got, err)
		}
	}
}
