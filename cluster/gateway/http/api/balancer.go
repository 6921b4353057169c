package api

import (
	"cmp"
	"net/http"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/gateway/http/router"
	"github.com/millstream-io/millstream/proto/record"
)

type balancerSettings struct {
	Mode           string `json:"mode"`
	MoveRate       int64  `json:"move_rate"` // bytes per second, -1 for no limit
	ReplaceAfterMs int64  `json:"replace_after_ms"`
}

type shownBalancer struct {
	balancerSettings
	Waiting         string       `json:"waiting"` // why it does not balance now
	Moving          replicaMoves `json:"moving"`
	Planned         replicaMoves `json:"planned"`
	Blocked         replicaMoves `json:"blocked"`
	LeaderTransfers int          `json:"leader_transfers"`
	Pinned          []string     `json:"pinned"`
}

// replicaMoves has the first of Total moves, as far as the caller may describe their topics.
type replicaMoves struct {
	Moves []replicaMove `json:"moves"`
	Total int           `json:"total"`
}

type replicaMove struct {
	Topic     string            `json:"topic"`
	Partition record.Partition  `json:"partition"`
	From      []record.MemberID `json:"from"`
	To        []record.MemberID `json:"to"`
	Reason    string            `json:"reason"`
	Waiting   string            `json:"waiting"`
	Bytes     int64             `json:"bytes"`
	Copied    uint64            `json:"copied_entries"`
	Entries   uint64            `json:"entries"`
	Stalled   bool              `json:"stalled"`
}

func showMoves(moves []broker.Move, total int) replicaMoves {
	return replicaMoves{Total: total, Moves: mapped(moves, func(m broker.Move) replicaMove {
		return replicaMove{m.Topic, m.Partition, listed(m.From), listed(m.To), m.Reason, m.Waits, m.Bytes, m.Done, m.Total, m.Stalled}
	})}
}

func (c call) showBalancer() error {
	b, err := broker.Await(c.Context(), func(done func(broker.BalancerStatus)) { c.Port.DescribeBalancer(c.Who, c.soon(), done) })
	if err = cmp.Or(err, b.Err); err != nil {
		return err
	}
	return c.JSON(http.StatusOK, shownBalancer{
		balancerSettings: balancerSettings{b.Mode.String(), b.MoveRate, b.ReplaceAfter.Milliseconds()}, Waiting: b.Waiting,
		Moving: showMoves(b.Moving, b.MovingTotal), Planned: showMoves(b.Planned, b.PlannedTotal), Blocked: showMoves(b.Blocked, b.BlockedTotal),
		LeaderTransfers: b.Transfers, Pinned: listed(b.Pinned.Names),
	})
}

// alterBalancer keeps the settings that are zero in the body.
func (c call) alterBalancer() error {
	var body struct {
		balancerSettings
		Unpin router.List[string] `json:"unpin"`
	}
	if err := c.Decode(&body, `{"mode":"paused"}`); err != nil {
		return err
	}
	mode, badMode := broker.ModeNamed(body.Mode)
	replaceAfter, badTime := durationOf("replace_after_ms", body.ReplaceAfterMs)
	if err := cmp.Or(badMode, badTime); err != nil {
		return err
	}
	change := broker.BalancerChange{Mode: mode, MoveRate: body.MoveRate, ReplaceAfter: replaceAfter, Unpin: body.Unpin}
	return c.doneUnless(awaitChange(c.Context(), func(done func(error)) { c.Port.AlterBalancer(c.Who, change, c.by(), done) }))
}
