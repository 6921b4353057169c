package kafka

import (
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/machine/group"
	"github.com/millstream-io/millstream/proto/fault"
)

// noQueues is the share groups of a port without queues: every partition fails with one error. Package cluster tests real ones.
type noQueues struct{ err func() error }

func (p noQueues) errs(n int) []error {
	if p.err == nil {
		return slices.Repeat([]error{fault.UnknownTopicOrPartition}, n)
	}
	return slices.Repeat([]error{p.err()}, n)
}

func (p noQueues) ShareFetch(f broker.ShareFetch, done func(broker.ShareFetched)) func() {
	r := broker.ShareFetched{Release: nothing}
	for _, err := range p.errs(len(f.Partitions)) {
		r.Partitions = append(r.Partitions, broker.SharePartition{Err: err})
	}
	done(r)
	return nothing
}

func (p noQueues) ShareAcknowledge(a broker.ShareAcknowledge, done func(broker.ShareAcknowledged)) {
	done(broker.ShareAcknowledged{Errs: p.errs(len(a.Partitions))})
}

func (p noQueues) DescribeShareOffsets(_ broker.Who, _ string, _ []group.TopicPartition, _ time.Time,
	done func([]broker.ShareOffset, error)) {
	done(nil, p.errs(1)[0])
}

func (p noQueues) AlterShareOffsets(_ broker.Who, _ string, to []broker.ShareOffset, _ time.Time, done func([]error, error)) {
	done(p.errs(len(to)), nil)
}

func (p noQueues) DeleteShareOffsets(_ broker.Who, _ string, topics []string, _ time.Time, done func([]error, error)) {
	done(p.errs(len(topics)), nil)
}
