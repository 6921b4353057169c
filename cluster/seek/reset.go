package seek

import "github.com/millstream-io/millstream/proto/record"

// Target is where a reset moves offsets: to a Position, or with Shifts by a distance.
type Target struct {
	Position
	Shifts bool
	By     int64 // offsets; back if negative
	// ShiftsFromEnd shifts a partition without a committed offset from its end, as gRPC's contract says. Otherwise it is left out.
	ShiftsFromEnd bool
}

// Log is a partition to reset.
type Log struct {
	Topic      string
	Partition  record.Partition
	Committed  record.Offset // negative: none
	Start, End record.Offset
	AtTime     record.Offset // for a Time: the first record at or after it; negative: none
}

// Move is the reset of one partition.
type Move struct {
	Topic     string
	Partition record.Partition
	From      record.Offset // Log.Committed
	To        record.Offset // within [Start, End]
}

// PlanReset returns the moves of a reset, in the order of the logs.
func PlanReset(logs []Log, to Target) []Move {
	moves := make([]Move, 0, len(logs))
	for _, l := range logs {
		m := Move{Topic: l.Topic, Partition: l.Partition, From: l.Committed}
		switch {
		case !to.Shifts && l.AtTime < 0:
			m.To = to.In(l.Start, l.End, l.End)
		case !to.Shifts:
			m.To = min(to.In(l.Start, l.End, l.AtTime), l.End) // the log may have grown between the look-ups
		case l.Committed >= 0:
			m.To = Shift(l.Committed, to.By, l.Start, l.End)
		case to.ShiftsFromEnd:
			m.To = Shift(l.End, to.By, l.Start, l.End)
		default:
			continue
		}
		moves = append(moves, m)
	}
	return moves
}
