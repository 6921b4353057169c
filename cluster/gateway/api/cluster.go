package api

import (
	"fmt"
	"net/http"
	"strings"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/access"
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
	Note          string          `json:"note,omitempty"` // why the controller has not said what it has heard of the members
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
}

type trouble struct {
	Topic     string           `json:"topic"`
	Partition record.Partition `json:"partition"`
	What      string           `json:"what"`
}

func (c call) showCluster() error {
	if err := c.Need(access.Describe); err != nil {
		return err
	}
	o, err := broker.Await(c.Context(), func(done func(broker.Overview)) { c.Port.Overview(c.Who, c.Now().Add(lookPatience), done) })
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
	for i, m := range o.Members {
		is := o.States[i]
		s.Members = append(s.Members, shownMember{
			ID: m.ID, Address: m.Address, GRPC: m.GRPC, Link: m.Link, Rack: m.Rack, Controller: m.ID == o.Controller, Up: !m.Away,
			SilentMs: max(is.Silent.Milliseconds(), 0), ClockAheadMs: is.Ahead.Milliseconds(), FreeBytes: is.FreeBytes,
			Leads: is.Leads, Replicas: is.Replicas,
		})
	}
	for _, p := range o.Troubled {
		s.Troubled = append(s.Troubled, trouble{p.Topic, p.Partition, troubleOf(p)})
	}
	return c.JSON(http.StatusOK, s)
}

func troubleOf(p broker.PartitionState) string {
	members := func(ids []record.MemberID) string {
		return "member " + strings.ReplaceAll(strings.Trim(fmt.Sprint(ids), "[]"), " ", ", member ")
	}
	switch {
	case p.Leader == 0:
		return "it has no leader; it is kept by " + members(p.Replicas)
	case len(p.Behind) > 0:
		return "it is behind on " + members(p.Behind)
	}
	return "it is moving to other members"
}
