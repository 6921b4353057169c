package api

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/health"
	"github.com/millstream-io/millstream/cluster/internal/memory"
	"github.com/millstream-io/millstream/cluster/observe/fanout"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// NodeReport is what a node tells the others about itself. Its keys are wire format.
type NodeReport struct {
	Process  NodeProcess       `json:"process"`
	Settings map[string]string `json:"settings"`         // without secrets
	Memory   *memory.Report    `json:"memory,omitempty"` // nil from a node of 0.3.0
}

// NodeProcess describes the process of a node.
type NodeProcess struct {
	Version     string `json:"version"`
	Platform    string `json:"platform"` // Go version, system and architecture
	StartedMs   int64  `json:"started_ms"`
	Cores       int    `json:"cores"`
	CPUMs       int64  `json:"cpu_ms"` // since the process started
	MemoryBytes int64  `json:"memory_bytes"`
	HeapBytes   int64  `json:"heap_bytes"`
}

type listedNode struct {
	ID         record.MemberID `json:"id"`
	Kafka      string          `json:"kafka"`
	GRPC       string          `json:"grpc"`
	Link       string          `json:"link"`
	Rack       string          `json:"rack"`
	Controller bool            `json:"controller"`
	Up         bool            `json:"up"`
	State      string          `json:"state"` // as broker.State, or "drained" once a draining node has handed over everything
	Leads      int             `json:"leads"`
	Replicas   int             `json:"replicas"`
	Tasks      int             `json:"tasks"`
	FreeBytes  int64           `json:"disk_free_bytes"`
	TotalBytes int64           `json:"disk_total_bytes"`
	Needed     []string        `json:"needed"` // why it is not safe to stop
	Process    *NodeProcess    `json:"process,omitempty"`
	Error      string          `json:"error,omitempty"` // why Process is missing
}

func decodeNodeReport(r fanout.Response) (report NodeReport, err error) {
	switch {
	case fault.CodeOf(r.Err) == fault.UnsupportedVersion:
		return report, fault.New(fault.UnsupportedVersion, "node %d runs an older build, which does not describe itself", r.Member)
	case r.Err != nil:
		return report, r.Err
	}
	err = json.Unmarshal(r.Report, &report)
	return report, err
}

func (c call) listNodes() error {
	o, err := c.overview()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(c.Context(), fanout.DefaultTimeout)
	defer cancel()
	nodes := make([]listedNode, len(o.Members))
	for i, response := range c.Admin.Nodes(ctx, mapped(o.Members, func(m *broker.Member) record.MemberID { return m.ID })) {
		nodes[i] = summarizeNode(o, i)
		if report, err := decodeNodeReport(response); err != nil {
			nodes[i].Error = err.Error()
		} else {
			nodes[i].Process, nodes[i].Up = &report.Process, true
		}
	}
	if len(nodes) == 1 && nodes[0].TotalBytes < 0 { // a standalone node sends no heartbeats, which measure it
		_, nodes[0].TotalBytes, _ = c.Admin.Volume()
	}
	response := map[string]any{"node": o.Self, "nodes": nodes}
	if o.Err != nil {
		response["note"] = o.Err.Error()
	}
	return c.JSON(http.StatusOK, response)
}

func summarizeNode(o broker.Overview, at int) listedNode {
	m, is := o.Members[at], o.States[at]
	n := listedNode{
		ID: m.ID, Kafka: m.Address, GRPC: m.GRPC, Link: m.Link, Rack: m.Rack, Controller: m.ID == o.Controller,
		Up: health.Presence(o, at) == "here", State: m.State.String(), Leads: is.Leads, Replicas: is.Replicas, Tasks: is.Tasks,
		FreeBytes: is.FreeBytes, TotalBytes: -1, Needed: listed(health.Needed(o, m.ID)),
	}
	if is.Report != nil && is.Report.TotalBytes > 0 {
		n.TotalBytes = is.Report.TotalBytes
	}
	if m.State == broker.Draining && is.Leads+is.Tasks == 0 && !n.Controller && o.Controller != 0 {
		n.State = "drained"
	}
	return n
}

// nodeInPath needs op on the cluster.
func (c call) nodeInPath(op access.Operation) (record.MemberID, error) {
	if err := c.Need(op); err != nil {
		return 0, err
	}
	cluster, word := c.Port.Cluster(c.Who), c.PathValue("node")
	for _, m := range cluster.Members {
		if fmt.Sprint(m.ID) == word || word == "self" && m.ID == cluster.Self {
			return m.ID, nil
		}
	}
	return 0, fault.New(fault.ResourceNotFound, "the cluster has no node %.40q", word).WithHint("give a node id, or self")
}

// reportOfNodeInPath needs op on the cluster.
func (c call) reportOfNodeInPath(op access.Operation) (NodeReport, error) {
	id, err := c.nodeInPath(op)
	if err != nil {
		return NodeReport{}, err
	}
	ctx, cancel := context.WithTimeout(c.Context(), lookupTimeout)
	defer cancel()
	return decodeNodeReport(c.Admin.Nodes(ctx, []record.MemberID{id})[0])
}

func (c call) showNodeSettings() error {
	report, err := c.reportOfNodeInPath(access.DescribeConfigs)
	if err != nil {
		return err
	}
	return c.JSON(http.StatusOK, map[string]any{"settings": report.Settings})
}

func (c call) showNodeMemory() error {
	report, err := c.reportOfNodeInPath(access.Describe)
	if err != nil {
		return err
	}
	if report.Memory == nil {
		return fault.New(fault.UnsupportedVersion, "the node runs an older build, which does not divide its memory").WithHint("upgrade it")
	}
	return c.JSON(http.StatusOK, report.Memory)
}

func (c call) drainNode() error   { return c.setNodeState(broker.Draining) }
func (c call) undrainNode() error { return c.setNodeState(broker.Active) }

func (c call) setNodeState(state broker.State) error {
	id, err := c.nodeInPath(access.Alter)
	if err != nil {
		return err
	}
	changed, err := broker.Await(c.Context(), func(done func(broker.MemberChanged)) {
		c.Port.ChangeMember(c.Who, broker.MemberChange{Member: id, State: state}, c.by(), done)
	})
	return c.doneUnless(cmp.Or(err, changed.Err))
}
