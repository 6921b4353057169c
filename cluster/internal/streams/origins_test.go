package streams

import (
	"slices"
	"testing"

	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/stream"
)

// Goal: a copy learns of the holes of its origin's partition. Method: losses of that one with an open end, of another, and of all.
func TestHolesOf(t *testing.T) {
	got := holesOf([]meta.Loss{
		{Number: 1, Partition: 2, Term: 7, Ranges: []meta.LostRange{{From: 3, To: 5}, {From: 9, To: meta.OpenEnd}}},
		{Number: 2, Partition: 0, Ranges: []meta.LostRange{{From: 0, To: 9}}},
		{Number: 3, Partition: meta.AllPartitions, Ranges: []meta.LostRange{{From: 6, To: 8}}, Acknowledged: true},
	}, 2)
	want := []stream.Hole{
		{Span: stream.Span{From: 3, To: 5}, Loss: 1, Term: 7}, {Span: stream.Span{From: 6, To: 8}, Loss: 3, Acknowledged: true},
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
