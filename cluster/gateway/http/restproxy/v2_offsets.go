package restproxy

import (
	"math"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// committed returns the group's committed offsets for the partitions in the body, or for all if there is no body.
func (c *call) committed(in *instance, o instanceRequest) error {
	stored, err := c.client().GroupOffsets(c.Context(), in.group, each(o.Partitions, v2Partition.name)...)
	if err != nil {
		return err
	}
	offsets := []v2Offset{}
	for _, s := range stored {
		if s.Offset >= 0 {
			offsets = append(offsets, v2Offset{v2Partition{s.Topic, &s.Partition}, &s.Offset, s.Metadata})
		}
	}
	return c.okV2(object{"offsets": offsets})
}

// commit takes the offsets of the last processed records, as Confluent's proxy does. Without any, it commits all that was sent.
func (c *call) commit(in *instance, o instanceRequest) (err error) {
	offsets := in.positions()
	if o.Offsets != nil {
		offsets = nil
	}
	for _, done := range o.Offsets {
		if *done.Offset < -1 || *done.Offset == math.MaxInt64 {
			return refuse(unprocessable, "%d is not the offset of a record", *done.Offset)
		}
		offsets = append(offsets, client.GroupOffset{
			TopicPartition: done.name(), Offset: *done.Offset + 1, LeaderEpoch: record.NoEpoch, Metadata: done.Metadata,
		})
	}
	switch {
	case in.ownClient != nil:
		err = in.commit(c.Context(), offsets)
	case len(offsets) > 0:
		err = c.client().SetGroupOffsets(c.Context(), in.group, offsets...)
	}
	if fault.CodeOf(err) == fault.AuthenticationFailed { // the instance's credentials, not those of this request, which were just checked
		return refuse(illegalState, "the credentials of the last poll have expired; poll again to continue from the committed offsets")
	}
	if err != nil {
		return err
	}
	return c.okV2([]object{})
}

// seek applies auto.offset.reset to an offset outside of the log, as Kafka's consumer does.
func (c *call) seek(in *instance, o instanceRequest) error {
	parts := each(o.Offsets, func(o v2Offset) client.TopicPartition { return o.name() })
	return c.move(in, parts, func(i int) (client.Start, error) {
		start, end, err := c.ends(parts[i])
		if to := *o.Offsets[i].Offset; start <= to && to <= end {
			return client.FromOffset(to), err
		}
		return in.start, err
	})
}

// seekTo seeks in all partitions if the body names none.
func seekTo(to client.Start) func(*call, *instance, instanceRequest) error {
	return func(c *call, in *instance, o instanceRequest) error {
		parts := each(o.Partitions, v2Partition.name)
		if len(parts) == 0 {
			parts = each(in.positions(), func(o client.GroupOffset) client.TopicPartition { return o.TopicPartition })
		}
		return c.move(in, parts, func(int) (client.Start, error) { return to, nil })
	}
}

// move seeks in partitions, if all of them are assigned to the instance.
func (c *call) move(in *instance, parts []client.TopicPartition, target func(i int) (client.Start, error)) error {
	if !in.subscribed() {
		if err := in.read(c); err != nil {
			return err
		}
	}
	has := map[client.TopicPartition]bool{}
	for _, o := range in.positions() {
		has[o.TopicPartition] = true
	}
	for _, p := range parts {
		if !has[p] {
			return refuse(illegalState, "the instance does not have partition %d of topic %.255q; assign it, or with a subscription get "+
				"records until the assignments have it", p.Partition, p.Topic)
		}
	}
	for i, p := range parts {
		to, err := target(i)
		if err == nil {
			err = in.source.Seek(c.Context(), p.Topic, to, p.Partition)
		}
		if err != nil {
			return err
		}
		in.forget([]client.Position{{Topic: p.Topic, Partition: p.Partition}})
	}
	return c.Done()
}
