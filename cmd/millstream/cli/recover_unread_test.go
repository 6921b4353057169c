package cli

import (
	"testing"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/record"
)

// Goal: a dry run blames no loss on replicas that were read. Method: all read, one away, and the response of 0.3.0.
func TestLostWithUnread(t *testing.T) {
	dropped := []record.MemberID{2, 3}
	for want, r := range map[string]client.RecoveredPartition{
		"":                                  {Dropped: dropped, Damaged: true},
		"; what only node 3 had is lost":    {Dropped: dropped, Unread: dropped[1:]},
		"; what only nodes 2 3 had is lost": {Dropped: dropped},
	} {
		if got := lostWithUnread(r); got != want {
			t.Errorf("%+v: %q, want %q", r, got, want)
		}
	}
}
