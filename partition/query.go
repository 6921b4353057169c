package partition

import (
	"encoding/binary"
	"slices"

	"github.com/millstream-io/millstream/partition/segment"
	"github.com/millstream-io/millstream/proto/fault"
)

// Producers is the question of a Query for the idempotent producers that have written to the replica; answered
// by a []producer.Active, ascending by id. It needs no machine.
type Producers struct{}

// Leads is the question of a Query that only has the peers confirm the leader. It has no answer, and needs no machine.
type Leads struct{}

// query is a question to the machine, or one that needs none. It may be answered once applied ≥ at, where at is known.
type query struct {
	Query
	round uint64 // the ReadIndex that stands for it, 0 while none does
	at    uint64
	known bool

	refusal error // not nil: it is no question, but an append that hears this; see refuseAsLeader
}

// readIndex is the one question to the peers under way: all queries that came before it share it.
type readIndex struct {
	asked    uint64 // number of the newest round
	underWay bool
}

func (r *Replica) onQuery(in Query) {
	if r.onCutQuery(in) {
		return
	}
	_, producers := in.Question.(Producers)
	_, leads := in.Question.(Leads)
	_, erasures := in.Question.(PendingErasures)
	_, followers := in.Question.(Followers)
	switch {
	case followers && r.leading:
		r.reply(Reply{Req: in.Req, Base: segment.NoOffset, AppendTimeMs: -1, Answer: r.describeFollowers()})
	case r.cfg.Machine == nil && !producers && !leads && !erasures && !followers:
		r.refuse(in.Req, fault.New(fault.InvalidRequest, "%s has no machine that answers questions", r.cfg.Name))
	case producers && r.lead != 0 && r.lead != uint64(r.cfg.ID) && !r.witness: // as far as it has come, as in Kafka
		r.reply(Reply{Req: in.Req, Base: segment.NoOffset, AppendTimeMs: -1, Answer: r.answer(in.Question)})
	case !r.leading:
		r.refuse(in.Req, r.notLeader())
	default:
		r.confirm(query{Query: in})
	}
}

// confirm lets a query wait until the peers have said that this replica still leads.
func (r *Replica) confirm(q query) {
	if len(r.queries) >= maxQueries {
		r.refuse(q.Req, fault.New(fault.ThrottlingQuotaExceeded, "%d questions wait in front of %s already",
			len(r.queries), r.cfg.Name).WithHint("slow down and try again"))
		return
	}
	r.queries = append(r.queries, q)
	r.due(q.Deadline)
}

// refuseAsLeader refuses a batch for what the producer table holds, once it is sure that no other leader has a newer table.
// Producers take such a refusal for lost records: they give up, or begin their sequences anew.
func (r *Replica) refuseAsLeader(p pending, err error) {
	if p.acks == noReply || r.alone() {
		r.refusePending(p, err)
		return
	}
	r.confirm(query{Query: Query{Req: p.req, Deadline: p.deadline}, refusal: err})
}

// askReadIndex asks raft how far the log must be applied for all queries that have not asked yet. Before an
// entry of this term is committed the answer could be too old, so they wait.
func (r *Replica) askReadIndex() {
	if !r.ready || r.reading.underWay || len(r.queries) == 0 || r.queries[len(r.queries)-1].round != 0 {
		return
	}
	r.reading.asked++
	r.reading.underWay = true
	for i := range r.queries {
		if r.queries[i].round == 0 {
			r.queries[i].round = r.reading.asked
		}
	}
	r.node.ReadIndex(binary.BigEndian.AppendUint64(nil, r.reading.asked))
}

// askAnew gives up the round that is under way, for one more that all who wait share. Raft counts the answers to a round only when
// one arrives, and none does once the peers have left.
func (r *Replica) askAnew() {
	r.reading.underWay = false
	for i := range r.queries {
		if q := &r.queries[i]; !q.known {
			q.round = 0
		}
	}
}

func (r *Replica) takeReadIndex(round, index uint64) {
	if round == r.reading.asked {
		r.reading.underWay = false
	}
	for i := range r.queries {
		if q := &r.queries[i]; q.round != 0 && q.round <= round && !q.known {
			q.at, q.known = index, true
		}
	}
	r.answerQueries()
}

func (r *Replica) answerQueries() {
	if len(r.queries) == 0 {
		return
	}
	r.queries = slices.DeleteFunc(r.queries, func(q query) bool {
		if !q.known || q.at > r.applied {
			return false
		}
		if q.refusal != nil {
			r.refuse(q.Req, q.refusal)
		} else {
			r.reply(Reply{Req: q.Req, Base: segment.NoOffset, AppendTimeMs: -1, Answer: r.answer(q.Question)})
		}
		return true
	})
}

func (r *Replica) answer(question any) any {
	switch question.(type) {
	case Producers:
		return r.producers.Active(r.wallMs())
	case PendingErasures:
		return slices.Clone(r.erase.waiting)
	case Leads:
		return nil
	case *Cut:
		return question
	}
	return r.cfg.Machine.Query(question)
}
