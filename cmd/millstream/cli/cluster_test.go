//go:build node || integration

package cli

import (
	"bytes"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// Goal: a node alone is a cluster of one, and its topics get one replica. Method: every command of the cluster at one; what
// changes with each run is masked in the golden files.
func TestClusterOfOne(t *testing.T) {
	env := memberWith(t, 2)
	cmd := func(line string) outcome { return commandLine(t, "", env, strings.Fields(line)...) }
	cmd("topic create orders --partitions 2").must(t, 0)
	var said strings.Builder
	for _, line := range []string{
		"cluster ls", "cluster ls --output json", "cluster ls --output name", "cluster health", "cluster health --output json",
		"cluster balance status", "cluster balance status --output json",
	} {
		said.WriteString("$ " + line + "\n" + cmd(line).must(t, 0).stdout)
	}
	text := regexp.MustCompile(`\d+[MG]iB`).ReplaceAllString(said.String(), "FREE")
	text = regexp.MustCompile(`"free": \d+`).ReplaceAllString(text, `"free": 0`)
	golden(t, "cluster.txt", regexp.MustCompile(`127.0.0.1:\d+`).ReplaceAllString(text, "ADDRESS"))

	cmd("cluster transfer-leader orders/0").must(t, 1).says(t, "one replica")
	cmd("cluster transfer-leader orders/7").must(t, 3).says(t, "no partition 7", "it has 2 partitions")
	cmd("cluster transfer-leader none/0").must(t, 3)
	cmd("cluster replace 9").must(t, 1).says(t, "unknown")
	cmd("cluster drain 1").must(t, 1).says(t, "node 1 was not drained")
	cmd("cluster ok-to-stop 1").must(t, 1).says(t, "would take no writes")
	cmd("cluster balance pause").must(t, 1).says(t, "--link-listen")
	cmd("topic recover orders/0").must(t, 1).says(t, "nothing to recover")
	cmd("topic alter orders --replicas 3").must(t, 1).says(t, "3 is more than the 1 node")
	cmd("topic alter orders --replicas 1").must(t, 0)
	refusals(t, []refusal{
		{"cluster transfer-leader orders", 2, []string{"TOPIC/N"}},
		{"cluster transfer-leader orders/0 two", 2, []string{`"two" is not the number of a node`}},
		{"cluster replace", 2, []string{"number of a node"}},
		{"cluster remove one", 2, []string{`"one" is not the number`}},
		{"cluster balance set", 2, []string{"--move-rate"}},
		{"cluster balance set --move-rate fast", 2, []string{"64MiB"}},
		{"cluster balance unpin", 2, []string{"one or more topics"}},
		{"recover", 2, []string{"data directories"}},
		{"topic recover orders", 2, []string{"TOPIC/N"}},
		{"dev --nodes 2", 2, []string{"--nodes 3"}},
		{"dev --nodes 3 --demo", 2, []string{"--demo"}},
		{"dev --nodes 0", 2, []string{"out of range"}},
	})
}

// Goal: what is wrong with a cluster is named with what fixes it, and the exit code tells how bad it is. Method: states that a
// node might tell.
func TestClusterHealth(t *testing.T) {
	members := func(change func(*client.ClusterState)) client.ClusterState {
		s := client.ClusterState{Member: 1, Controller: 3, Partitions: 12}
		for id := record.MemberID(1); id <= 3; id++ {
			s.Members = append(s.Members, client.MemberState{ID: id, Silent: time.Second, FreeBytes: 20 << 30, Replicas: 12})
		}
		change(&s)
		s.TroubledTotal = len(s.Troubled)
		return s
	}
	var said strings.Builder
	for _, tt := range []struct {
		name   string
		code   int
		change func(*client.ClusterState)
	}{
		{"well", 0, func(*client.ClusterState) {}},
		{"a member was killed", doctorWarns, func(s *client.ClusterState) {
			s.Members[1].Away, s.Members[1].Silent = true, 90*time.Second
			for p := range 7 {
				behind := client.PartitionState{Topic: "t", Partition: record.Partition(p), Leader: 1, Behind: []record.MemberID{2}}
				s.Troubled = append(s.Troubled, behind)
			}
		}},
		{"it was replaced", 0, func(s *client.ClusterState) {
			s.Members[1].Away, s.Members[1].Silent, s.Members[1].Replicas = true, -1, 0
			s.Troubled = []client.PartitionState{{Topic: "t", Leader: 1, Moving: true}}
		}},
		{"clock and disk", doctorWarns, func(s *client.ClusterState) {
			s.Members[0].ClockAhead, s.Members[1].FreeBytes, s.Members[2].Silent = -3*time.Second, 5<<20, 4*time.Second
		}},
		{"the metadata has a new leader", doctorWarns, func(s *client.ClusterState) {
			for i := range s.Members[1:] {
				s.Members[i+1].Silent, s.Members[i+1].Link = -1, "127.0.0.1:7080"
			}
		}},
		{"two are gone", doctorBad, func(s *client.ClusterState) {
			s.Controller, s.ControllerErr = 0, fault.New(fault.NotController, "nobody")
			all := []record.MemberID{1, 2, 3}
			s.Troubled = []client.PartitionState{{Topic: "t", Replicas: all}, {Topic: "t", Partition: 1, Replicas: all}}
		}},
	} {
		var out bytes.Buffer
		err := (&shell{Process: Process{Stdout: &out}}).showChecks("table", healthOf(members(tt.change)))
		if code := (&shell{}).report(t.Context(), err); code != tt.code {
			t.Errorf("%s: exit code %d, want %d", tt.name, code, tt.code)
		}
		said.WriteString("# " + tt.name + "\n" + out.String())
	}
	golden(t, "cluster_health.txt", said.String())
}
