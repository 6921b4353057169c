package reverse

import (
	"cmp"
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/connectors/messages"
	"github.com/millstream-io/millstream/proto/record"
)

// fetchedOffsets are those of one group in the other cluster.
type fetchedOffsets struct {
	offsets map[partitionName]committed
	err     error
}

func (f fetchedOffsets) of(p *partition) committed {
	if c, ok := f.offsets[partitionName{p.Topic, p.Number}]; ok {
		return c
	}
	return committed{offset: noOffset}
}

func (f *fetchedOffsets) add(topic string, n int32, offset int64, metadata string, err error) {
	if f.err = cmp.Or(f.err, err); offset >= 0 {
		f.offsets[partitionName{topic, record.Partition(n)}] = committed{record.Offset(offset), messages.Hash(metadata)}
	}
}

// fetchOffsets returns one result for each group.
func fetchOffsets(ctx context.Context, source *kgo.Client, groups []*returning) []fetchedOffsets {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	names := map[bool][]string{} // by whether they are share groups
	for _, g := range groups {
		names[g.share] = append(names[g.share], g.name)
	}
	admin := kadm.NewClient(source)
	consumers := admin.FetchManyOffsets(ctx, names[false]...)
	var shares kadm.DescribedShareGroupsOffsets
	var sharesErr error
	if len(names[true]) > 0 { // none would stand for all
		shares, sharesErr = admin.DescribeShareGroupOffsets(ctx, names[true]...)
	}
	all := make([]fetchedOffsets, len(groups))
	for i, g := range groups {
		f := &all[i]
		*f = fetchedOffsets{offsets: map[partitionName]committed{}, err: cmp.Or(sharesErr, site.ErrOmitted)}
		if c, ok := consumers[g.name]; ok {
			f.err = c.Err
			c.Fetched.Each(func(o kadm.OffsetResponse) { f.add(o.Topic, o.Partition, o.At, o.Metadata, o.Err) })
		} else if s, ok := shares[g.name]; ok {
			f.err = s.Err
			s.Offsets.Each(func(o kadm.ShareOffset) { f.add(o.Topic, o.Partition, o.StartOffset, "", o.Err) })
		}
		if errors.Is(f.err, kerr.GroupIDNotFound) {
			f.err = nil
		}
	}
	return all
}

// commitOffsets returns one error for each offset. They get no leader epoch, because ours mean nothing there.
func commitOffsets(ctx context.Context, source *kgo.Client, g *returning, offsets []*groupOffset) []error {
	if len(offsets) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	var request kadm.Offsets
	for _, o := range offsets {
		request.Add(kadm.Offset{
			Topic: o.of.Topic, Partition: int32(o.of.Number), At: int64(o.now.There), LeaderEpoch: int32(record.NoEpoch), Metadata: o.metadata,
		})
	}
	var (
		consumed kadm.OffsetResponses
		shared   kadm.AlterShareGroupOffsetsResponses
		err      error
	)
	if g.share {
		shared, err = kadm.NewClient(source).AlterShareGroupOffsets(ctx, g.name, request)
	} else {
		consumed, err = kadm.NewClient(source).CommitOffsets(ctx, g.name, request)
	}
	errs := make([]error, len(offsets))
	for i, o := range offsets {
		errs[i] = cmp.Or(err, site.ErrOmitted)
		if r, ok := consumed.Lookup(o.of.Topic, int32(o.of.Number)); ok {
			errs[i] = r.Err
		} else if failure, ok := shared.Lookup(o.of.Topic, int32(o.of.Number)); ok {
			errs[i] = failure
		}
	}
	return errs
}
