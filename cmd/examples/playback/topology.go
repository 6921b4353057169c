package main

import (
	"fmt"
	"time"

	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
)

// Move is something that a user did.
type Move struct {
	What string
	At   time.Time
}

// Request requests the session of the user in the record's key.
type Request struct {
	Room  string
	Speed float64 // 1 is the user's own pace
}

// Cue is a move that is to be played.
type Cue struct {
	Room string
	Move // At is when it is due
}

// The topics and the state stores. Rooms has the room as its key, the other topics the user.
var (
	Moves    = topology.NewTopic("playback-moves", serde.String, serde.JSON[Move]())
	Requests = topology.NewTopic("playback-requests", serde.String, serde.JSON[Request]())
	Rooms    = topology.NewTopic("playback-rooms", serde.String, serde.String)
	Sessions = topology.KV("sessions", serde.String, serde.JSON[[]Move]())
	Cues     = topology.KV("cues", serde.String, serde.JSON[Cue]()) // in the order in which they are due
)

const (
	sessionGap = 30 * time.Minute      // inactivity after which a new session begins
	maxMoves   = 1000                  // only a session's latest moves are kept
	tick       = 10 * time.Millisecond // how often the player checks for due cues
)

// Playback is the topology.
func Playback() (*topology.Topology, error) {
	b := topology.NewBuilder("playback")
	sessions := topology.Aggregate(topology.From(b, Moves).GroupByKey(), func() []Move { return nil }, capture, Sessions)
	requests := topology.From(b, Requests).Filter(func(_ string, r Request) bool { return r.Speed > 0 })
	shows := topology.JoinTable(requests, sessions, func(r Request, moves []Move) show { return show{r, moves} })
	topology.Process(shows, newPlayer, topology.Using(Cues)).To(Rooms)
	return b.Build()
}

// capture keeps the latest session of a user.
func capture(_ string, m Move, session []Move) []Move {
	if len(session) > 0 && m.At.Sub(session[len(session)-1].At) > sessionGap {
		session = nil
	}
	return append(session[max(0, len(session)+1-maxMoves):], m)
}

// show is a request joined with its session.
type show struct {
	Request
	moves []Move
}

// player turns shows into cues, and emits each cue when it is due.
type player struct {
	cues *topology.KeyValue[string, Cue]
}

func newPlayer() topology.Processor[string, show, string, string] { return &player{} }

// Init opens the store and sets the timer.
func (p *player) Init(ctx *topology.ProcessorContext[string, string]) (err error) {
	p.cues, err = topology.Open(ctx, Cues)
	ctx.Schedule(tick, topology.WallClockTime, func(now time.Time) error {
		all := p.cues.All()
		for key, c := range all.Rows() {
			if c.At.After(now) {
				break
			}
			ctx.Forward(topology.Record[string, string]{Key: c.Room, Value: c.What, Meta: topology.Meta{Time: c.At}})
			if err := p.cues.Delete(key); err != nil {
				return err
			}
		}
		return all.Err()
	})
	return err
}

// Process makes the first move due now, and schedules the others with their original gaps.
func (p *player) Process(ctx *topology.ProcessorContext[string, string], r topology.Record[string, show]) error {
	s, now := r.Value, ctx.Now().Truncate(time.Millisecond)
	for i, m := range s.moves {
		m.At = now.Add(time.Duration(float64(m.At.Sub(s.moves[0].At)) / s.Speed))
		if err := p.cues.Put(fmt.Sprintf("%015d/%d/%04d", m.At.UnixMilli(), r.Offset, i), Cue{s.Room, m}); err != nil {
			return err
		}
	}
	return nil
}

// Close has nothing to do.
func (p *player) Close() error { return nil }
