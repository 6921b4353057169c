//go:build integration

package backups

import (
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/backup"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/clustertest"
)

const (
	fewerReplicas = "with fewer replicas than before the restore"
	onlyNode      = "is the only node, but its setting join has 3 addresses"
)

func awaitGoodHealth(t *testing.T, m *cluster.Member) {
	t.Helper()
	clustertest.Await(t, "good health", func() bool {
		s, err := m.Client().ClusterState(within(t))
		for _, c := range s.Checks {
			if c.Level > 0 {
				return false
			}
		}
		return err == nil
	})
}

// Goal: health warns while a restored cluster is smaller than it is meant to be, and no longer. Method: restore backups of three nodes and
// of one on the first of three; then start the others, or say that one is enough.
func TestRestoredClusterIsSmaller(t *testing.T) {
	backupOf := func(nodes int) location {
		l := newLocation()
		m := start(t, l.config(), nodes)[0]
		_, err := m.Client().CreateTopic(within(t), client.NewTopic{Name: "log", Partitions: 2, Replicas: nodes})
		check(t, err)
		backUp(t, m)
		return l
	}
	restoreFirst := func(t *testing.T, l location) []cluster.Config {
		configs, _ := l.threeConfigs(t)
		_, err := l.backups.Restore(within(t), backup.RestoreOptions{DataDir: configs[0].DataDir})
		check(t, err)
		return configs
	}
	ofThree := backupOf(3)
	for warning, l := range map[string]location{fewerReplicas: ofThree, onlyNode: backupOf(1)} {
		t.Run(warning, func(t *testing.T) {
			configs := restoreFirst(t, l)
			first := startEach(t, configs[0])[0]
			awaitHealthText(t, first, warning, true)
			startEach(t, configs[1:]...)
			awaitHealthText(t, first, warning, false)
			if warning == fewerReplicas {
				awaitGoodHealth(t, first)
			}
		})
	}
	t.Run("one node on purpose", func(t *testing.T) {
		c := restoreFirst(t, ofThree)[0]
		c.Join = c.Join[:1] // as one name for all nodes
		m := startEach(t, c)[0]
		awaitHealthText(t, m, fewerReplicas, true)
		check(t, m.Client().SetReplicas(within(t), "log", 1))
		awaitGoodHealth(t, m)
	})
	t.Run("without a link", func(t *testing.T) { awaitGoodHealth(t, ofThree.restore(t, "")) })
}

// Goal: a cluster that is shrunk on purpose is well, although join still has the removed node. Method: remove one of four.
func TestShrunkClusterIsWell(t *testing.T) {
	nodes := start(t, cluster.Config{}, 4)
	cl := nodes[0].Client()
	_, err := cl.CreateTopic(within(t), client.NewTopic{Name: "log", Partitions: 4, Replicas: 3})
	check(t, err)
	awaitGoodHealth(t, nodes[0])
	_, err = cl.ChangeMember(within(t), client.MemberChange{Member: nodes[3].ID(), State: client.MemberLeaving})
	check(t, err)
	clustertest.Await(t, "the removal", func() bool {
		now, err := cl.ClusterState(within(t))
		return err == nil && len(now.Members) == 3
	})
	awaitGoodHealth(t, nodes[0])
}
