package api

import (
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/health"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

type shownCluster struct {
	ID            string          `json:"id"`
	Member        record.MemberID `json:"member"`
	Controller    record.MemberID `json:"controller"`
	Members       []shownMember   `json:"members"`
	Partitions    int             `json:"partitions"`
	Troubled      []trouble       `json:"troubled"`
	TroubledTotal int             `json:"troubled_total"`
	Note          string          `json:"note,omitempty"` // why the controller has not reported the state of the nodes
	Health        string          `json:"health"`
	Checks        []shownCheck    `json:"checks"`
}

type shownCheck struct {
	Check  string `json:"check"`
	State  string `json:"state"`
	Says   string `json:"says"`
	Remedy string `json:"remedy,omitempty"`
}

type stoppable struct {
	Member  record.MemberID `json:"member"`
	OK      bool            `json:"ok"`
	Reasons []string        `json:"reasons"`
}

type shownMember struct {
	ID           record.MemberID `json:"id"`
	Address      string          `json:"address"`
	GRPC         string          `json:"grpc"`
	Link         string          `json:"link"`
	Rack         string          `json:"rack"`
	Controller   bool            `json:"controller"`
	Up           bool            `json:"up"`
	SilentMs     int64           `json:"silent_ms"`
	ClockAheadMs int64           `json:"clock_ahead_ms"`
	FreeBytes    int64           `json:"free_bytes"`
	Leads        int             `json:"leads"`
	Replicas     int             `json:"replicas"`
	State        string          `json:"state"`
	Votes        bool            `json:"votes"`
}

type trouble struct {
	Topic     string           `json:"topic"`
	Partition record.Partition `json:"partition"`
	What      string           `json:"what"`
}

func (c call) overview() (broker.Overview, error) {
	if err := c.Need(access.Describe); err != nil {
		return broker.Overview{}, err
	}
	return broker.Await(c.Context(), func(done func(broker.Overview)) { c.Port.Overview(c.Who, c.Now().Add(lookupTimeout), done) })
}

// okToStop responds with 200 if all partitions stay writable without a node, and otherwise with 409.
func (c call) okToStop() error {
	o, err := c.overview()
	if err != nil {
		return err
	}
	word := c.PathValue("member")
	at := slices.IndexFunc(o.Members, func(m *broker.Member) bool { return fmt.Sprint(m.ID) == word || word == "self" && m.ID == o.Self })
	if at < 0 {
		return fault.New(fault.ResourceNotFound, "the cluster has no node %.40q", word).WithHint("give a node id, or self")
	}
	s := stoppable{Member: o.Members[at].ID, Reasons: append([]string{}, health.Needed(o, o.Members[at].ID)...)}
	s.OK = len(s.Reasons) == 0
	if !s.OK {
		return c.JSON(http.StatusConflict, s)
	}
	return c.JSON(http.StatusOK, s)
}

func (c call) showCluster() error {
	o, err := c.overview()
	if err != nil {
		return err
	}
	s := shownCluster{
		ID: o.ID, Member: o.Self, Controller: o.Controller, Partitions: o.Partitions, TroubledTotal: o.InTrouble,
		Members: []shownMember{}, Troubled: []trouble{},
	}
	if o.Err != nil {
		s.Note = o.Err.Error()
	}
	checks := health.Judge(o)
	s.Health = health.Worst(checks).String()
	for _, k := range checks {
		s.Checks = append(s.Checks, shownCheck{k.Name, k.Level.String(), k.Says, k.Remedy})
	}
	for i, m := range o.Members {
		is := o.States[i]
		s.Members = append(s.Members, shownMember{
			ID: m.ID, Address: m.Address, GRPC: m.GRPC, Link: m.Link, Rack: m.Rack, Controller: m.ID == o.Controller, Up: !m.Away,
			SilentMs: max(is.Silent.Milliseconds(), 0), ClockAheadMs: is.Ahead.Milliseconds(), FreeBytes: is.FreeBytes,
			Leads: is.Leads, Replicas: is.Replicas, State: m.State.String(), Votes: is.Votes,
		})
	}
	for _, p := range o.Troubled {
		s.Troubled = append(s.Troubled, trouble{p.Topic, p.Partition, troubleOf(p)})
	}
	return c.JSON(http.StatusOK, s)
}

func troubleOf(p broker.PartitionState) string {
	nodes := func(ids []record.MemberID) string {
		return "node " + strings.ReplaceAll(strings.Trim(fmt.Sprint(ids), "[]"), " ", ", node ")
	}
	switch {
	case p.Leader == 0:
		return "it has no leader; its replicas are on " + nodes(p.Replicas)
	case len(p.Damaged) > 0:
		return "it is damaged on " + nodes(p.Damaged)
	case len(p.Behind) > 0:
		return "it is out of sync on " + nodes(p.Behind)
	}
	return "it is moving to other nodes"
}
