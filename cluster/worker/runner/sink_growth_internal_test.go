package runner

import (
	"os"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

// Goal: a change that only waits for its turn in its source's order brings no warning of a growth. Method: one is queued after a growth
// whose earlier records make no progress; only several tasks hold it back.
func TestGrowthWarnsOnlyOfHeldRecords(t *testing.T) {
	for tasks, want := range map[int]int{1: 0, 2: 1} {
		p := &part{topic: &placement.Topic{}, number: 1, limited: true, end: 1}
		k := &sink{taskEnv: &taskEnv{}, parts: []*part{p}}
		k.Task.Count = tasks
		k.grown = []*grownTopic{{topic: p.topic, parts: map[int]*part{1: p}, awaited: map[int]record.Offset{0: 5}}}
		k.merger = &merger{sink: k, queues: map[*part]*queue{p: {records: []queued{{fetched: fetched{part: p}, at: connect.Mark{1}}}}}}
		if got := k.growthWarnings(); len(got) != want {
			t.Errorf("%d tasks warn %q", tasks, got)
		}
	}
}

// Goal: a stored growthNote keeps its meaning. Method: a sample is read and written again.
func TestStoredGrowthNote(t *testing.T) {
	sample, err := os.ReadFile("../../../tests/stored/testdata/connector-growth-1.txt")
	if err != nil {
		t.Fatal(err)
	}
	text := strings.TrimSpace(string(sample))
	if n, ours := noteOf(broker.CommitOffset{Offset: 7, Metadata: text}); !ours || n.growthNote != (growthNote{3, 17}) || n.String() != text {
		t.Errorf("got %s", n)
	}
}
