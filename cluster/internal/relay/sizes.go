package relay

import (
	"cmp"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
)

// measure requests the sizes of logs.
type measure struct {
	Who      broker.Who
	Wanted   []broker.PartitionName
	Deadline time.Time
}

// size is the result of measure for one partition, in bytes; -1 if the log is missing or damaged.
type size struct {
	Bytes int64
	Err   error
}

func (q measure) serve(p broker.Inner, respond func(any)) func() {
	p.DescribeLogDir(q.Who, q.Wanted, q.Deadline, func(d broker.LogDir) {
		has := sizesIn(d)
		out := make([]size, len(q.Wanted))
		for i, w := range q.Wanted {
			n, ok := has[w]
			out[i].Bytes = n
			if !ok {
				out[i] = size{Bytes: -1, Err: d.Err}
			}
		}
		respond(responses[size]{out})
	})
	return nil
}

func sizesIn(d broker.LogDir) map[broker.PartitionName]int64 {
	has := make(map[broker.PartitionName]int64, len(d.Partitions))
	for _, p := range d.Partitions {
		has[p.PartitionName] = p.Bytes
	}
	return has
}

// DescribeLogDir implements broker.Port. Wanted partitions without a replica on this node are measured by their leaders.
func (r *Relay) DescribeLogDir(who broker.Who, wanted []broker.PartitionName, deadline time.Time, done func(broker.LogDir)) {
	deadline = r.by(deadline)
	r.Inner.DescribeLogDir(who, wanted, deadline, func(d broker.LogDir) {
		here := sizesIn(d)
		rest := slices.DeleteFunc(slices.Clone(wanted), func(w broker.PartitionName) bool {
			_, ok := here[w]
			return ok || r.lead(targetOf(w.Topic, w.Partition)).member == r.o.Self
		})
		if len(rest) == 0 {
			done(d)
			return
		}
		e := splitRequest[broker.PartitionName, size]{
			r: r, deadline: deadline, items: rest, idempotent: true, refused: size{Bytes: -1},
			target: func(p broker.PartitionName) target { return targetOf(p.Topic, p.Partition) },
			ask:    func(p []broker.PartitionName) brokerRequest { return measure{who, p, deadline} },
			errOf:  func(a *size) *error { return &a.Err },
			done: func(sizes []size) {
				for i, s := range sizes {
					if s.Bytes >= 0 {
						d.Partitions = append(d.Partitions, broker.PartitionSize{PartitionName: rest[i], Bytes: s.Bytes})
					}
				}
				slices.SortFunc(d.Partitions, func(x, y broker.PartitionSize) int {
					return cmp.Or(cmp.Compare(x.Topic, y.Topic), cmp.Compare(x.Partition, y.Partition))
				})
				done(d)
			},
		}
		e.run()
	})
}
