package kafka

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/connecttest"
)

// Goal: a part goes on only when its own source offsets are durable, and the counter continues that of the previous attempt. Method: two
// requests, of which the first is acknowledged.
func TestMirrorPositionsWaitForTheirAcknowledgement(t *testing.T) {
	earlier := connect.Position{Where: "task/2", At: connect.Mark{7}}
	w := newPositionWriter(connect.Task{Number: 2}, connect.Resume{Positions: map[string]connect.Position{earlier.Where: earlier}})
	stored := make(chan error)
	go func() { stored <- w.store(t.Context(), connect.Position{Where: "copy/t/0"}) }()
	first := w.records(<-w.requests)
	second := storeRequest{durable: make(chan struct{})}
	w.records(second)
	if len(first) != 2 || first[0].Position.Where != "copy/t/0" || first[1].Position.At != (connect.Mark{8}) {
		t.Fatalf("the records are %+v", first)
	}
	w.acked([]connect.Position{first[0].Position, first[1].Position})
	must(t, <-stored)
	select {
	case <-second.durable:
		t.Fatal("the second request counts as durable")
	default:
	}
}

// Goal: a cluster before Kafka 0.11 is rejected when the mirror is added. Method: the versions of Metadata of 0.10.2 and 0.11.
func TestMirrorRejectsAncientBrokers(t *testing.T) {
	for version, blamed := range map[int16]string{2: "bootstrap.servers", 4: ""} {
		versions := kversion.Stable()
		versions.SetMaxKeyVersion(kmsg.Metadata.Int16(), version)
		other, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.MaxVersions(versions))
		must(t, err)
		t.Cleanup(other.Close)
		connecttest.Blames(t, Mirror(), connect.Config{"bootstrap.servers": other.ListenAddrs()[0], "source.topics": "t"}, blamed)
	}
}
