//go:build integration

package real

import (
	"flag"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/internal/writeload"
)

var kills = flag.Int("kills", 4, "how often the member is killed under load; a merge is tested with 8")

// limit bounds the waits of one round; it is generous, because the machine may be busy.
const limit = 2 * time.Minute

// Most tests of this package run the load of package writeload, under these names.
const (
	topic      = writeload.Topic
	partitions = writeload.Partitions
)

var (
	connect    = writeload.Connect
	createWith = writeload.CreateTopic
	valueOf    = writeload.Value
)

func create(t *testing.T, address string) { createWith(t, address, 1) }

func load(t *testing.T, address string, round int, acked *journal, opts ...kgo.Opt) (stop func()) {
	return writeload.Start(t, address, round, &acked.Journal, opts...)
}

func check(t *testing.T, address string, acked *journal, opts ...kgo.Opt) []error {
	t.Helper()
	return writeload.Check(t, address, &acked.Journal, opts...)
}

// journal adds the waits of the tests of clusters.
type journal struct{ writeload.Journal }

func (j *journal) len() int { return j.Len() }

func (j *journal) awaitMore(t *testing.T, n int) {
	t.Helper()
	j.AwaitMore(t, n)
}

// awaitAll waits until n more records of every partition have been acknowledged.
func (j *journal) awaitAll(t *testing.T, n int) {
	t.Helper()
	count := func() (by [partitions]int) {
		for where := range j.All() {
			by[where.Partition]++
		}
		return by
	}
	begin := count()
	harness.Await(t, limit, func() bool {
		now := count()
		for p := range now {
			if now[p] < begin[p]+n {
				return false
			}
		}
		return true
	}, "%d more acknowledged records of every partition", n)
}

// awaitQuiet waits until the member has ended.
func (j *journal) awaitQuiet(t *testing.T, s *harness.Server) {
	t.Helper()
	harness.Await(t, limit, func() bool { return !s.Running() }, "the end of the member")
}
