package copier

// An examination finds out whether the other cluster still has the log that was copied. Each step takes many partitions of a leader:
//
//  1. It reads the local range, then the offsets there. A log that ends before the copy has lost records.
//  2. It asks where the leader epoch of a copied offset ends (KIP-320). If that is before the offset, the log has lost records, even if it
//     has grown since.
//  3. It compares the copy's last batch with records, and its last offset. That also finds what keeps or restarts the epochs: a
//     lost page cache, a restored disk, a recreated topic without an ID.
//  4. If retention or compaction has left that without a result, it compares the oldest records that the other cluster has. In a topic
//     without an ID it compares earlier records in any case: see without_ids.go.
//
// Example: the copy ends at 100, and offset 89 had epoch 4. An unclean election cuts the log to 95, and producers take it to 120. Epoch 4
// now ends at 95, which step 2 accepts. Step 3 finds another record at offset 99. To find no difference is not yet proof: see evidence.go.

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/record"
)

const (
	// examinedTogether and examinedBytes bound the memory of an examination.
	examinedTogether = 256
	examinedBytes    = 2 << 20
	// replicaWait is for a local replica that learns late what is committed.
	replicaWait = time.Second
	// maxStepsBack limits the search for the last batch with records. The steps grow fourfold.
	maxStepsBack = 12
	// oldestBytes is how far step 4 looks for a batch with records, in each cluster.
	oldestBytes = 64 << 10
	// epochsForClients is the first version of OffsetForLeaderEpoch that needs no permission on the cluster.
	epochsForClients = 3
)

var errUnsettled = errors.New("the leader's last stable offset is still before the end of the copy")

// subject is a partition to examine.
type subject struct {
	local      mirror.Partition
	sourceID   record.TopicID
	identified bool // the other cluster's topic has the ID of the one that was copied
	leader     site.Leadership
	compacted  bool
	agreedAt   record.Offset // where an earlier examination has found a batch equal, or 0

	// These are those of the partition's mirror.Checkpoint.
	epoch               record.Epoch
	epochEnd, skippedTo record.Offset
	begun               bool

	finding
}

func newSubject(t mirror.Topic, n record.Partition, sourceID record.TopicID, c mirror.Checkpoint) subject {
	return subject{
		local: t.Partition(int(n)), sourceID: sourceID, identified: !sourceID.IsZero() && sourceID == t.Origin.Topic, leader: noLeader,
		compacted: t.Compacted, epoch: c.Epoch, epochEnd: c.EpochEnd, skippedTo: c.SkippedTo, begun: c.BeganMs != 0,
	}
}

// finding is the result of an examination.
type finding struct {
	here  mirror.Range // with the error of this cluster
	there site.Offsets // with the error of the other one

	diverged   bool
	divergedAt record.Offset // it is at or before this offset
	evidence

	// firstStart is where the other cluster's log started when the mirror first saw it. It is set only for a partition that has not begun.
	firstStart record.Offset
	ungrouped  bool // the copy has no records, and its groups have not been copied
}

func (s *subject) undecided() bool { return s.here.Err == nil && s.there.Err == nil && !s.diverged }

func (s *subject) diverge(at record.Offset) {
	s.diverged, s.divergedAt, s.evidence = true, at, evidence{}
}

// shared returns the first offset that retention has left in both clusters.
func (s *subject) shared() record.Offset { return max(s.here.Start, s.there.Start) }

// examiner works on one broker of the other cluster.
type examiner struct {
	env     *site.Env
	broker  *kgo.Broker
	fetched int // bytes
}

func newExaminer(env *site.Env, leader int32) *examiner {
	return &examiner{env: env, broker: env.Source.Broker(int(leader))}
}

// examine fills in the findings.
func (e *examiner) examine(ctx context.Context, all []*subject) {
	parts := make([]mirror.Partition, len(all))
	for i, s := range all {
		parts[i] = s.local
	}
	for i, r := range e.env.Target.Logs.Ranges(ctx, parts) {
		all[i].here = r
	}
	// This request is not retried, so it also ends the examination at once if the broker is down.
	hasEpochs, err := e.hasEpochs(ctx)
	if err != nil {
		fail(all, err)
		return
	}
	for i, o := range site.ListOffsets(ctx, e.env.Source, parts) {
		all[i].there = o
	}
	e.confirmShorter(ctx, undecided(all, func(s *subject) bool { return s.there.Stable < s.here.End }))
	if hasEpochs {
		e.checkEpochs(ctx, undecided(all, func(s *subject) bool {
			return s.epochEnd > 0 && s.here.End > s.there.Start && s.epoch <= s.leader.Epoch
		}))
	}
	e.compareEnds(ctx, undecided(all, func(s *subject) bool { return s.shared() < s.here.End }))
	e.compareOldest(ctx, undecided(all, func(s *subject) bool { return s.shared() < s.here.End && (!s.continuous() || !s.identified) }))
	for _, s := range undecided(all, func(s *subject) bool { return !s.proven() }) {
		if epochWentBack := s.epochEnd > 0 && s.leader.Epoch != record.NoEpoch && s.leader.Epoch < s.epoch; epochWentBack {
			s.diverge(s.here.End - 1)
		}
	}
}

func undecided(all []*subject, concerns func(*subject) bool) []*subject {
	return slices.DeleteFunc(slices.Clone(all), func(s *subject) bool { return !s.undecided() || !concerns(s) })
}

func fail(all []*subject, err error) {
	for _, s := range all {
		s.there.Err = err
	}
}

func (e *examiner) hasEpochs(ctx context.Context) (bool, error) {
	resp, err := e.broker.Request(ctx, site.Capped(kmsg.NewPtrApiVersionsRequest(), 0))
	if err != nil {
		return false, err
	}
	return slices.ContainsFunc(resp.(*kmsg.ApiVersionsResponse).ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool {
		return k.ApiKey == kmsg.OffsetForLeaderEpoch.Int16() && k.MaxVersion >= epochsForClients
	}), nil
}

// confirmShorter fetches at the copy's end, because a new leader may have the records before its high watermark has reached them.
func (e *examiner) confirmShorter(ctx context.Context, all []*subject) {
	probes := make([]probe, len(all))
	for i, s := range all {
		probes[i] = probe{subject: s, window: window{from: s.here.End}}
	}
	e.fetchEach(ctx, probes, func(p probe, _ *fetchedPartition, err error) {
		switch {
		case errors.Is(err, kerr.OffsetOutOfRange) && p.there.End < p.here.End:
			p.diverge(p.there.End)
		case err != nil:
			p.there.Err = err
		default:
			p.there.Err = errUnsettled
		}
	})
}

type partitionName struct {
	topic  string
	number int32
}

func nameOf(p mirror.Partition) partitionName { return partitionName{p.Topic, int32(p.Number)} }

func (e *examiner) checkEpochs(ctx context.Context, all []*subject) {
	if len(all) == 0 {
		return
	}
	req, asked := kmsg.NewPtrOffsetForLeaderEpochRequest(), map[partitionName]*subject{}
	req.ReplicaID = -1
	for _, s := range all {
		if n := len(req.Topics); n == 0 || req.Topics[n-1].Topic != s.local.Topic {
			req.Topics = append(req.Topics, kmsg.OffsetForLeaderEpochRequestTopic{Topic: s.local.Topic})
		}
		t := &req.Topics[len(req.Topics)-1]
		t.Partitions = append(t.Partitions, kmsg.OffsetForLeaderEpochRequestTopicPartition{
			Partition: int32(s.local.Number), CurrentLeaderEpoch: int32(s.leader.Epoch), LeaderEpoch: int32(s.epoch),
		})
		asked[nameOf(s.local)] = s
	}
	resp, err := e.broker.Request(ctx, req)
	if err != nil {
		fail(all, err)
		return
	}
	fail(all, site.ErrOmitted)
	for _, t := range resp.(*kmsg.OffsetForLeaderEpochResponse).Topics {
		for _, p := range t.Partitions {
			if s := asked[partitionName{t.Topic, p.Partition}]; s != nil {
				if s.there.Err = kerr.ErrorForCode(p.ErrorCode); s.there.Err == nil {
					s.epochEnds(record.Epoch(p.LeaderEpoch), record.Offset(p.EndOffset))
				}
			}
		}
	}
}

// probe is a fetch for a subject.
type probe struct {
	*subject
	window
	wanted int // bytes beyond the window's batch
}

// fetchEach calls see once for each probe, with an error or with at least its first batch, if there is one. A broker exceeds a limit only
// for the first partition, so a probe that gets nothing is repeated until it has more room or is the first.
func (e *examiner) fetchEach(ctx context.Context, probes []probe, see func(probe, *fetchedPartition, error)) {
	for room := 1 << 10; len(probes) > 0; room = min(32*room, examinedBytes) {
		results, err := e.fetchOnce(ctx, probes, room)
		var again []probe
		for i, p := range probes {
			switch r := results[nameOf(p.local)]; {
			case err != nil:
				see(p, nil, err)
			case r != nil && (i == 0 || r.ErrorCode != 0 || p.from >= site.StableOf(r) || hasBatch(r, p.from)):
				see(p, r, kerr.ErrorForCode(r.ErrorCode))
			case i == 0:
				see(p, nil, site.ErrOmitted)
			default:
				again = append(again, p)
			}
		}
		probes = again
	}
}

// hasBatch counts a bad batch too, which the comparison reports.
func hasBatch(p *fetchedPartition, from record.Offset) bool {
	for range site.Batches(p, from) { //nolint:errcheck // see above
		return true
	}
	return false
}

func (e *examiner) fetchOnce(ctx context.Context, probes []probe, room int) (map[partitionName]*fetchedPartition, error) {
	req, names, byID := site.NewFetch(2*examinedBytes, 0), map[record.TopicID]string{}, true
	for _, p := range probes {
		source := p.local
		source.ID, names[p.sourceID], byID = p.sourceID, p.local.Topic, byID && !p.sourceID.IsZero()
		site.AddToFetch(req, source, p.leader.Epoch, p.from, len(p.batch)+p.wanted+room)
	}
	resp, err := site.Fetch(ctx, e.broker, req, byID)
	if err != nil {
		return nil, err
	}
	results := map[partitionName]*fetchedPartition{}
	for _, t := range resp.Topics {
		if resp.Version >= site.FetchByID {
			t.Topic = names[t.TopicID]
		}
		for i := range t.Partitions {
			results[partitionName{t.Topic, t.Partitions[i].Partition}] = &t.Partitions[i]
			e.fetched += len(t.Partitions[i].RecordBatches)
		}
	}
	return results, kerr.ErrorForCode(resp.ErrorCode)
}
