package site

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/record"
)

// FetchByID is the first version of Fetch that names topics by their IDs (KIP-516).
const FetchByID = 13

// readAttempts covers a leader change.
const readAttempts = 8

var readBackoff = backoff.Policy{Min: 50 * time.Millisecond, Max: time.Second}

// NewFetch returns a request with read_committed, without a session and without partitions.
func NewFetch(maxBytes int, wait time.Duration) *kmsg.FetchRequest {
	req := kmsg.NewPtrFetchRequest()
	req.IsolationLevel, req.MinBytes, req.MaxBytes, req.MaxWaitMillis = readCommitted, 1, int32(maxBytes), int32(wait.Milliseconds())
	req.SessionEpoch = -1
	return req
}

// AddToFetch adds a partition, whose ID is that of the other cluster. The leader rejects it unless it has this epoch (KIP-320).
func AddToFetch(req *kmsg.FetchRequest, p mirror.Partition, epoch record.Epoch, from record.Offset, maxBytes int) {
	if n := len(req.Topics); n == 0 || req.Topics[n-1].Topic != p.Topic {
		req.Topics = append(req.Topics, kmsg.FetchRequestTopic{Topic: p.Topic, TopicID: p.ID})
	}
	one := kmsg.NewFetchRequestTopicPartition()
	one.Partition, one.CurrentLeaderEpoch, one.FetchOffset, one.PartitionMaxBytes = int32(p.Number), int32(epoch), int64(from), int32(maxBytes)
	t := &req.Topics[len(req.Topics)-1]
	t.Partitions = append(t.Partitions, one)
}

// Fetch sends a request once. Without byID it names the topics, for a broker that has the newer versions but no topic IDs.
func Fetch(ctx context.Context, broker *kgo.Broker, req *kmsg.FetchRequest, byID bool) (*kmsg.FetchResponse, error) {
	var sent kmsg.Request = req
	if !byID {
		sent = Capped(req, FetchByID-1)
	}
	resp, err := broker.Request(ctx, sent)
	if err != nil {
		return nil, err
	}
	return resp.(*kmsg.FetchResponse), nil
}

// Capped returns a request that is sent in no later version than this one.
func Capped(req kmsg.Request, version int16) kmsg.Request { return capped{req, version} }

type capped struct {
	kmsg.Request
	version int16
}

func (c capped) MaxVersion() int16 { return c.version }

// Reader reads the partitions of one topic of the other cluster. It is not safe for concurrent use.
type Reader struct {
	source *kgo.Client
	name   string
	topic  Topic // without partitions while the leaders are unknown
}

// NewReader does no I/O. Its fetches wait for any long poll of the same client at the same broker.
func NewReader(source *kgo.Client, topic string) *Reader { return &Reader{source: source, name: topic} }

// Read is mirror.Logs.Read for the other cluster, without waiting for records. It follows a leader change. Next is from if nothing
// came. Errors: kerr.OffsetOutOfRange, with Start and End set; *BadBatch, if it is the first batch; others of the protocol and the network.
func (r *Reader) Read(ctx context.Context, n record.Partition, from record.Offset, maxBytes int) mirror.Records {
	p, err := r.Raw(ctx, n, from, maxBytes)
	result := mirror.Records{Next: from}
	if errors.Is(err, kerr.OffsetOutOfRange) {
		o := ListOffsets(ctx, r.source, []mirror.Partition{{Topic: r.name, Number: n}})[0]
		if result.Start, result.End = o.Start, o.Stable; o.Err != nil {
			err = o.Err
		}
	}
	if err == nil {
		result, err = committed(p, from)
	}
	if err != nil {
		result.Err = fmt.Errorf("read %s/%d of the other cluster: %w", r.name, n, err)
	}
	return result
}

// Raw is Read without a look at the response.
func (r *Reader) Raw(ctx context.Context, n record.Partition, from record.Offset, maxBytes int) (*kmsg.FetchResponseTopicPartition, error) {
	var p *kmsg.FetchResponseTopicPartition
	attempts := 0
	err := backoff.Retry(ctx, readBackoff, func() (retry bool, err error) {
		if p, err = r.fetch(ctx, n, from, maxBytes); err == nil {
			return false, nil
		}
		r.topic, attempts = Topic{}, attempts+1
		code, isCode := errors.AsType[*kerr.Error](err)
		return attempts < readAttempts && (!isCode || code.Retriable || code == kerr.FencedLeaderEpoch), err
	})
	return p, err
}

func (r *Reader) fetch(
	ctx context.Context, n record.Partition, from record.Offset, maxBytes int,
) (*kmsg.FetchResponseTopicPartition, error) {
	if r.topic.Partitions == nil {
		l, err := ListTopics(ctx, r.source, []string{r.name})
		if err != nil {
			return nil, err
		}
		r.topic = l.Topics[r.name]
	}
	switch {
	case r.topic.Err != nil:
		return nil, r.topic.Err
	case n < 0 || int(n) >= len(r.topic.Partitions):
		return nil, kerr.UnknownTopicOrPartition
	case r.topic.Partitions[n].Leader == NoLeader:
		return nil, kerr.LeaderNotAvailable
	}
	req, at := NewFetch(maxBytes, 0), r.topic.Partitions[n]
	AddToFetch(req, mirror.Partition{Topic: r.name, ID: r.topic.ID, Number: n}, at.Epoch, from, maxBytes)
	resp, err := Fetch(ctx, r.source.Broker(int(at.Leader)), req, !r.topic.ID.IsZero())
	switch {
	case err != nil:
		return nil, err
	case resp.ErrorCode != 0:
		return nil, kerr.ErrorForCode(resp.ErrorCode)
	case len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1: // as when a quota is exceeded
		return nil, ErrOmitted
	}
	p := &resp.Topics[0].Partitions[0]
	return p, kerr.ErrorForCode(p.ErrorCode)
}

func committed(p *kmsg.FetchResponseTopicPartition, from record.Offset) (mirror.Records, error) {
	result := mirror.Records{Next: from, Start: record.Offset(max(0, p.LogStartOffset)), End: StableOf(p)}
	for b, bad := range Batches(p, from) {
		if bad != nil && result.Next == from {
			return result, bad
		} else if bad != nil {
			break
		}
		if result.Next = b.LastOffset() + 1; !b.Hidden {
			result.Batches = append(result.Batches, b.Batch)
		}
	}
	return result, nil
}
