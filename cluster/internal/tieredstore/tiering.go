package tieredstore

import (
	"cmp"
	"fmt"
	"maps"
	"path/filepath"
	"strings"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/actors/tiering"
	"github.com/millstream-io/millstream/cluster/internal/datadir"
	"github.com/millstream-io/millstream/cluster/internal/own"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/record"
)

// Start begins to upload segments. hasStream reports whether a partition is in use as a stream.
func (s *Store) Start(system *actors.System, hasStream func(record.TopicPartition) bool) error {
	_, total, _ := s.node.Storage.Volume() // without it, only the other nodes can be under disk pressure
	return s.Tiering.Start(system, tiering.Ports{
		Self: s.node.Self, Log: s.node.Storage.Reader, Objects: s.Objects, Logger: s.c.Logger, Jobs: s.c.Plan.Uploads(),
		Now: s.c.Now, Ahead: s.node.Clocks.Ahead, Table: s.node.Table, Nodes: s.Nodes, Ask: own.Ask,
		HasStream: hasStream, DirID: fmt.Sprint(s.node.Self, "-", s.node.Metadata),
		Dir: filepath.Join(s.c.Dir, datadir.TieringFolder), TakeOver: s.c.TakeOver, ScrubRate: s.c.ScrubRate,
		Space: func() (int64, int64) { return s.node.Storage.Log.Free(), cmp.Or(s.node.Storage.VolumeBytes(), total) },
		Replicas: func(yield func(tiering.Replica) bool) {
			for p := range s.node.Directory.Residents().Replicas() {
				ref := p.Ref()
				if ref != nil && p.Failure() == nil && !yield(tiering.Replica{Partition: p.Partition(), Ref: *ref, View: p.Views()}) {
					return
				}
			}
		},
	})
}

// Report is this node's part of its heartbeat about tiered storage.
func (s *Store) Report() placement.TieringReport {
	r := s.Tiering.Report()
	r.HasStore, r.Keys = s.Objects != nil, strings.Join(s.keys.IDs(), " ")
	return r
}

// Nodes has the last reports of the other nodes, and this node's part about tiered storage.
func (s *Store) Nodes() placement.Nodes {
	nodes := placement.Nodes{}
	if s.node.Peers != nil {
		maps.Copy(nodes, s.node.Peers.LastResponse().Nodes)
	}
	nodes[s.node.Self] = placement.Node{Report: placement.Report{Tiering: s.Report()}, Reported: true}
	return nodes
}

// CheckConfigured implements meta.Policy.CheckObjectStore.
func (s *Store) CheckConfigured() error {
	return tiering.CheckConfigured(s.node.Table(), s.Nodes())
}
