//go:build node || integration

package cli

import (
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/client"
)

// Goal: the output of cluster losses stays. Method: no loss, and one of a partition next to an acknowledged one of a topic, in each form.
func TestLossesOutput(t *testing.T) {
	at := time.Date(2026, 5, 4, 9, 30, 0, 0, time.UTC)
	losses := []client.Loss{
		{Number: 1, Topic: "orders", Partition: 2, Offsets: "50 to 59", Cause: "topic recover", Time: at, Consequence: "produce them again"},
		{Number: 2, Topic: "stock", Partition: -1, Offsets: "from 7 on", Cause: "recover", Time: at, Acknowledged: true},
	}
	var printed strings.Builder
	s := &shell{Process: Process{Stdout: &printed}}
	for _, form := range []string{"table", "json", "name"} {
		for _, shown := range [][]client.Loss{nil, losses} {
			if err := s.showLosses(form, shown); err != nil {
				t.Fatal(err)
			}
		}
	}
	golden(t, "cluster_losses.txt", printed.String())
}
