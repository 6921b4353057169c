package placement

// Offsets order the records of one partition. The ends of all partitions at one moment also order records of different ones: what is
// below an end was written before all that is above another. SQL needs that when a key has records in two partitions.
//
// No single moment can be observed on several leaders, so each is asked twice, and the moment lies between the two rounds. For example:
//
//	              first round   second round   before the moment   neither   after it
//	partition 0   10            12             0 to 9              10, 11    from 12 on
//	partition 1   no response                  none                all       none
//	partition 2   added later                  none                none      all

import (
	"math"
	"slices"

	"github.com/millstream-io/millstream/proto/record"
)

// Ends is where a topic's partitions ended at one moment. Both slices have an offset for each partition that it had. It is immutable.
type Ends struct {
	Before []record.Offset // lower offsets were written before the moment
	After  []record.Offset // this offset and higher ones were written after it
}

// maxEnds is how many moments a topic keeps. Forgetting one makes some orders unknown, and none wrong.
const maxEnds = 32

// Padded returns a copy for a number of partitions, which says nothing about those that e lacks.
func (e Ends) Padded(partitions int) Ends {
	padded := Ends{make([]record.Offset, partitions), slices.Repeat([]record.Offset{math.MaxInt64}, partitions)}
	copy(padded.Before, e.Before)
	copy(padded.After, e.After)
	return padded
}

// WithEnds returns a copy of Topic.Ends with one more. Beyond maxEnds it drops the oldest, and spares those of a growth while it can.
func WithEnds(all []Ends, latest Ends) []Ends {
	all = append(slices.Clone(all), latest)
	if len(all) <= maxEnds {
		return all
	}
	for i := range len(all) - 1 {
		if grew := len(all[i].Before) < len(all[i+1].Before); !grew {
			return slices.Delete(all, i, i+1)
		}
	}
	return all[1:]
}

// WithReusedOffsets returns Topic.Ends for a partition that has lost its end, so that new records may take the offsets from one on.
func WithReusedOffsets(all []Ends, partition int, from record.Offset) []Ends {
	all = slices.Clone(all)
	for i, e := range all {
		if partition < len(e.Before) && from < e.Before[partition] {
			all[i].Before = slices.Clone(e.Before)
			all[i].Before[partition] = from
		}
	}
	return all
}
