package relay

import (
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/record"
)

// getVersion requests the version of a node's metadata table.
type getVersion struct{}

// version is the response to getVersion.
type version struct{ Table uint64 }

func (getVersion) serve(p broker.Inner, respond func(any)) func() {
	respond(version{p.Table().Version})
	return nil
}

// tableBackoff is the delay between two polls of the local metadata table, which usually catches up within one message delay.
var tableBackoff = backoff.Policy{Min: time.Millisecond, Max: 50 * time.Millisecond}

// CatchUp calls done(true) once the local metadata table is as new as that of another node is now. It calls done(false) if that
// node cannot be reached, or at the deadline. It does not block.
func (r *Relay) CatchUp(with record.MemberID, deadline time.Time, done func(caughtUp bool)) {
	ask(r, route{member: with}, 0, deadline, getVersion{}, func(v version, err error) {
		if err != nil {
			done(false)
			return
		}
		r.look(v.Table, deadline, 0, done)
	})
}

func (r *Relay) look(version uint64, deadline time.Time, attempt int, done func(bool)) {
	delay := tableBackoff.Delay(attempt)
	if now := r.Table().Version; now >= version || !r.canRetry(delay, deadline) {
		done(now >= version)
		return
	}
	time.AfterFunc(delay, func() { r.look(version, deadline, attempt+1, done) })
}
