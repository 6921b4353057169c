package positions

import (
	"testing"

	"github.com/millstream-io/millstream/topology/connect"
)

// Goal: a part goes on only when its own source offsets are durable, and the counter continues that of the previous attempt. Method: two
// requests, of which the first is acknowledged.
func TestMirrorPositionsWaitForTheirAcknowledgement(t *testing.T) {
	earlier := connect.Position{Where: "task/2", At: connect.Mark{7}}
	w := NewWriter(connect.Task{Number: 2}, connect.Resume{Positions: map[string]connect.Position{earlier.Where: earlier}})
	stored := make(chan error)
	go func() { stored <- w.Store(t.Context(), connect.Position{Where: "copy/t/0"}) }()
	first := w.Records(<-w.Requests)
	second := Request{durable: make(chan struct{})}
	w.Records(second)
	if len(first) != 2 || first[0].Position.Where != "copy/t/0" || first[1].Position.At != (connect.Mark{8}) {
		t.Fatalf("the records are %+v", first)
	}
	w.Acked([]connect.Position{first[0].Position, first[1].Position})
	if err := <-stored; err != nil {
		t.Fatal(err)
	}
	select {
	case <-second.durable:
		t.Fatal("the second request counts as durable")
	default:
	}
}
