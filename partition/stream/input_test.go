package stream

import (
	"testing"

	"github.com/millstream-io/millstream/partition/config"
)

// Goal: the node's memory only ever lowers the number of subjects that are counted. Method: a table.
func TestSubjectsFitIntoMemory(t *testing.T) {
	bound := &config.Stream{}
	for s, want := range map[Settings]int{
		{Stream: bound}: boundSubjects, {Stream: bound, MaxSubjects: 500_000}: 500_000, {MaxSubjects: 500_000}: plainSubjects,
	} {
		if got := s.maxSubjects(); got != want {
			t.Errorf("%+v: %d, want %d", s, got, want)
		}
	}
}
