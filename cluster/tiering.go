package cluster

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"path/filepath"
	"strings"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/actors/tiering"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/partition/placement"
)

func (m *Member) startTiering() error {
	_, total, _ := m.volume() // without it, only the other nodes can be under disk pressure
	return m.tiering.Start(m.system, tiering.Ports{
		Self: m.id.member, Log: m.reader, Objects: m.objects, Logger: m.config.Logger, Jobs: m.memory.Plan.Uploads(),
		Now: m.config.Now, Ahead: m.clocks.ahead, Table: m.table.Load, Nodes: m.tieringNodes, Ask: awaitReply,
		HasStream: m.directory.streams.InUse, DirID: fmt.Sprint(m.id.member, "-", m.id.metadata),
		Dir: tieringDir(m), TakeOver: m.config.ObjectStore.TakeOver, ScrubRate: m.config.ObjectStore.ScrubRate,
		Space: func() (int64, int64) { return m.store.Free(), cmp.Or(m.volumeBytes.Load(), total) },
		Replicas: func(yield func(tiering.Replica) bool) {
			for _, p := range m.directory.here.Load().byID {
				ref := p.ref.Load()
				if ref != nil && p.failed.Load() == nil && !yield(tiering.Replica{Partition: p.tp, Ref: *ref, View: &p.view}) {
					return
				}
			}
		},
	})
}

func tieringDir(m *Member) string { return filepath.Join(m.dir, "tiering") }

func awaitReply(ctx context.Context, to actors.Ref, deadline time.Time, request any) (partition.Reply, error) {
	reply, err := broker.Await(ctx, func(done func(partition.Reply)) {
		broker.Ask(to, deadline, request, func(r partition.Reply, err error) {
			r.Err = firstError(err, r.Err)
			done(r)
		})
	})
	return reply, firstError(err, reply.Err)
}

func (m *Member) tieringReport() placement.TieringReport {
	r := m.tiering.Report()
	r.HasStore, r.Keys = m.objects != nil, strings.Join(m.objectKeys.IDs(), " ")
	return r
}

// tieringNodes has the last reports of the other nodes, and this node's part about tiered storage.
func (m *Member) tieringNodes() placement.Nodes {
	nodes := placement.Nodes{}
	if m.peers != nil {
		maps.Copy(nodes, m.peers.listed.Load().nodes)
	}
	nodes[m.id.member] = placement.Node{Report: placement.Report{Tiering: m.tieringReport()}, Reported: true}
	return nodes
}

// checkObjectStore implements meta.Policy.CheckObjectStore.
func (m *Member) checkObjectStore() error {
	return tiering.CheckConfigured(m.table.Load(), m.tieringNodes())
}
