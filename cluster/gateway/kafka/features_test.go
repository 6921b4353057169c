package kafka

import (
	"maps"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/record"
)

// Goal: the features and requests of Kafka 4's groups are announced only when every node knows them, under a higher epoch. Method:
// the second of two nodes is upgraded.
func TestGroupKindsAreAnnouncedAfterTheUpgrade(t *testing.T) {
	port := newMemPort()
	conn := openDoor(t, port).dial()
	announced := func(second uint32) (levels map[string]int16, gated int, epoch int64) {
		table := *port.Table()
		table.Members = map[record.MemberID]*placement.Member{1: {ID: 1, Newest: meta.Newest}, 2: {ID: 2, Newest: second}}
		port.table.Store(&table)
		r := conn.ask(&kmsg.ApiVersionsRequest{Version: 4, ClientSoftwareName: "a", ClientSoftwareVersion: "1"}).(*kmsg.ApiVersionsResponse)
		levels = map[string]int16{}
		for _, f := range r.FinalizedFeatures {
			levels[f.Name] = f.MaxVersionLevel
		}
		for _, k := range r.ApiKeys {
			if slices.Contains([]int16{68, 69, 76, 77, 78, 79, 90, 91, 92}, k.ApiKey) {
				gated++
			}
		}
		return levels, gated, r.FinalizedFeaturesEpoch
	}
	levels, gated, before := announced(15)
	if !maps.Equal(levels, map[string]int16{"transaction.version": 2}) || gated != 0 {
		t.Errorf("during the upgrade: %v, and %d of the new requests", levels, gated)
	}
	levels, gated, after := announced(meta.Newest)
	want := map[string]int16{"transaction.version": 2, "group.version": 1, "share.version": 2, "metadata.version": 33}
	if !maps.Equal(levels, want) || gated != 9 || after <= before {
		t.Errorf("after it: %v, %d of the new requests, epoch %d after %d", levels, gated, after, before)
	}
}
