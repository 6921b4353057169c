package listener

// Each listener's slots fit into the node's memory, but those of all listeners together do not. So their connections also share a Room.
// When that is full, the client whose connections on one listener take the most memory loses its newest, as in fair_slots.go.
//
// Example, with 96 MiB: a client has 3,072 Kafka connections of 32 KiB. Each new gRPC connection of 96 KiB closes three of them.

import "sync"

// Room is the memory for the admitted connections of several listeners. It is safe for concurrent use.
type Room struct {
	Bytes int64
	Least int // connections that each listener has even in a full room, for health checks and operators

	Turns Turns // of the same clients at the CPU

	mu       sync.Mutex // the lock of its limiters
	limiters []*limiter
}

// The methods below need the lock.

// lacks returns how many bytes are missing for one more connection of l.
func (r *Room) lacks(l *limiter) int64 {
	if l.admitted < r.Least {
		return 0
	}
	needed := l.Security.ConnBytes
	for _, other := range r.limiters {
		needed += int64(other.admitted) * other.Security.ConnBytes
	}
	return min(max(0, needed-r.Bytes), l.Security.ConnBytes)
}

// largest returns the client that takes the most memory, and its limiter, or nil.
func (r *Room) largest() (client string, of *limiter) {
	var most int64
	for _, l := range r.limiters {
		for name, conns := range l.clients {
			if bytes := int64(conns.Len()) * l.Security.ConnBytes; bytes > most {
				most, client, of = bytes, name, l
			}
		}
	}
	return client, of
}

// pickDisplaced returns the connections that make room for one of client at l, or none. The loser keeps at least as much as the winner has.
func (r *Room) pickDisplaced(l *limiter, client string) (displaced []*conn) {
	loser, at := r.largest()
	if at == nil {
		return nil
	}
	conns, each, winner := at.clients[loser], at.Security.ConnBytes, l.Security.ConnBytes
	if own := l.clients[client]; own != nil {
		winner *= int64(own.Len() + 1)
	}
	n := int((r.lacks(l) + each - 1) / each)
	if int64(conns.Len()-n)*each < winner {
		return nil
	}
	for e := conns.Back(); len(displaced) < n; e = e.Prev() {
		displaced = append(displaced, e.Value.(*conn))
	}
	return displaced
}
