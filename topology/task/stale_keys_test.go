package task_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/internal/partitioner"
	"github.com/millstream-io/millstream/topology/task"
)

// Goal: only a backlog that was written with the former count is reported. Method: each partitioner, with both counts, old and new.
func TestStaleKeys(t *testing.T) {
	now := time.Now()
	for i, hash := range partitioner.Hashes {
		for _, c := range []struct {
			count uint32
			age   time.Duration
			want  bool
		}{{2, time.Minute, true}, {2, 0, false}, {3, time.Minute, false}} {
			s, found := task.StaleKeys{Partition: 1, From: 2, To: 3}, false
			for n := range 60 {
				if r := (record.Record{Key: fmt.Append(nil, "key", n), TimestampMs: now.Add(-c.age).UnixMilli()}); hash(r.Key)%c.count == 1 {
					found = s.Finds(&r, now) || found
				}
			}
			if found != c.want {
				t.Errorf("partitioner %d, %+v: found is %t", i, c, found)
			}
		}
	}
}
