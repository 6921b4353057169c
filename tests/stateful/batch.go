package stateful

import (
	"fmt"
	"reflect"
	"testing"

	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
)

// Batch counts all orders that are in their topic in one pass, by the keys of the state store.
func Batch(t testing.TB, address string) map[string]Progress {
	t.Helper()
	counted := map[string]Progress{}
	for _, l := range ReadAll(t, address, OrdersTopic) {
		for _, r := range l.Records {
			key := "counter of " + string(r.Key)
			p, err := count(t.Context(), topology.Record[string, string]{Value: string(r.Value)}, counted[key])
			if err != nil {
				t.Fatal(err)
			}
			counted[key] = p
		}
	}
	return counted
}

// CompareCounts returns the differences between the final counts in the changelogs and those of a batch.
func CompareCounts(batch map[string]Progress, logs map[string]*Changelog) (faults []error) {
	last := map[string][]byte{}
	for p := range int32(Partitions) {
		for _, r := range logs[nameOf(countedChangelog, p)].Records {
			last[string(r.Key)] = r.Value[timeBytes:]
		}
	}
	if len(last) != len(batch) {
		faults = append(faults, fmt.Errorf("the store has %d keys, the batch %d", len(last), len(batch)))
	}
	for key, want := range batch {
		if got, err := serde.JSON[Progress]().Decode(last[key], serde.Info{}); err != nil || !reflect.DeepEqual(got, want) {
			faults = append(faults, fmt.Errorf("%s is %q in the store, %+v in the batch", key, last[key], want))
		}
	}
	return faults
}
