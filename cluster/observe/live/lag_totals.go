package live

import "slices"

// maxArrivals bounds how many arrival times of unread records a backlog keeps. One more fits the slice without growing it.
const maxArrivals = 15

// arrival is the end offset of a partition at one time.
type arrival struct{ end, atMs int64 }

// backlog is the unread records of a group in a partition.
type backlog struct {
	unread []arrival // oldest first
}

// track notes the end of the partition, and forgets the ends that the group has reached.
func (r *backlog) track(nowMs, end, waiting int64) {
	// A single offset may be the marker that ends a transaction, and many consumers never commit beyond their last record.
	r.unread = slices.DeleteFunc(r.unread, func(a arrival) bool { return a.end <= end-waiting+1 })
	if n := len(r.unread); waiting <= 1 || n > 0 && r.unread[n-1].end >= end {
		return
	}
	r.unread = append(r.unread, arrival{end, nowMs})
	if len(r.unread) > maxArrivals {
		closest := 1 // the oldest and the newest stay
		gap := func(i int) int64 { return r.unread[i+1].atMs - r.unread[i-1].atMs }
		for i := 2; i < maxArrivals; i++ {
			if gap(i) < gap(closest) {
				closest = i
			}
		}
		r.unread = slices.Delete(r.unread, closest, closest+1)
	}
}

// LagTotal is the lag of a group over all partitions.
type LagTotal struct {
	Group   string
	Kind    string
	Members int64
	Records int64
	// Seconds is a lower bound on how long the oldest unread record has been in the log. It does not depend on record timestamps.
	Seconds float64
}

// Totals gives the lags, as of the last Note, of the groups in its first part.
func (h *History) Totals() []LagTotal {
	all := make([]LagTotal, 0, len(h.own))
	for _, g := range h.own {
		t := LagTotal{Group: g.Name, Kind: g.Kind, Members: g.Members}
		for _, r := range h.groups[g.Name].rows {
			if r.seen != h.step {
				continue
			}
			t.Records += r.lag
			if len(r.unread) > 0 {
				t.Seconds = max(t.Seconds, float64(h.nowMs-r.unread[0].atMs)/1000)
			}
		}
		all = append(all, t)
	}
	return all
}
