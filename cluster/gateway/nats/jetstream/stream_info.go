package jetstream

import (
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/nats"
	js "github.com/millstream-io/millstream/proto/nats/jsapi"
)

// describedAtOnce is how many streams a list queries at a time. Each may have to be activated.
const describedAtOnce = 32

// listTimeout is how long a list waits for its streams: less than clients wait for the list.
const listTimeout = 4 * time.Second

// countsTimeout is how long INFO and lists wait for counts. Clients request INFO before they create a bucket, only to check that
// JetStream is available.
const countsTimeout = time.Second

// storageCacheTTL is how long the storage usage that INFO reports is cached.
const storageCacheTTL = 2 * time.Second

// describe returns the settings and the state of a stream.
func (s *Service) describe(r *request, st *streamView) (*js.StreamInfo, error) {
	d, err := call(r, st, s.port.DescribeStream, stream.Describe{})
	if err != nil {
		return nil, err
	}
	return s.streamInfo(r, st, &d), nil
}

func (s *Service) streamInfo(r *request, st *streamView, d *stream.Description) *js.StreamInfo {
	state := js.StreamState{
		Msgs: uint64(d.Records), Bytes: uint64(d.Bytes), LastSeq: uint64(d.End),
		FirstTime: clampTime(d.FirstTime), LastTime: clampTime(d.LastTime),
		Consumers: d.Queues, NumDeleted: int(int64(d.End-d.First) - d.Records), NumSubjects: uint64(d.Subjects),
	}
	if d.End > 0 {
		state.FirstSeq = sequenceOf(d.First)
	}
	for _, o := range d.Removed {
		state.Deleted = append(state.Deleted, sequenceOf(o))
	}
	if len(d.Counts) > 0 {
		state.Subjects = make(map[string]uint64, len(d.Counts))
	}
	for _, c := range d.Counts {
		state.Subjects[c.Subject] = uint64(c.Records)
	}
	return withOriginStates(&js.StreamInfo{
		Config: st.settings(), Created: st.config.Created, State: state, Cluster: s.cluster(r.who, st, d.Followers),
		TimeStamp: s.wall().UTC(), Alternates: s.alternates(r.who, st),
	}, st, d.Sources)
}

// inspectStream serves STREAM.INFO.
func (s *Service) inspectStream(r *request, name string) (any, error) {
	var q struct {
		Offset  int    `json:"offset"`
		Deleted bool   `json:"deleted_details"`
		Filter  string `json:"subjects_filter"`
	}
	st, err := s.open(r, name, &q)
	if err != nil {
		return nil, err
	}
	if !nats.ValidFilter(q.Filter) {
		q.Filter = "" // no subject matches it
	}
	d, err := call(r, st, s.port.DescribeStream, stream.Describe{Subjects: q.Filter, Skip: max(q.Offset, 0), Removed: q.Deleted})
	if err != nil {
		return nil, err
	}
	answer := struct {
		page
		*js.StreamInfo
	}{StreamInfo: s.streamInfo(r, st, &d)}
	if d.Matching > 0 {
		answer.page = page{Total: d.Matching, Offset: max(q.Offset, 0), Limit: stream.MaxListed}
	}
	return answer, nil
}

// open reads the body of a request into q, and finds its stream.
func (s *Service) open(r *request, name string, q any) (*streamView, error) {
	if err := r.decode(q); err != nil {
		return nil, err
	}
	return s.lookup(name)
}

// streams returns the streams that the client may describe, sorted by name. With a filter, only those that store a matching
// subject.
func (s *Service) streams(r *request, filter string) []*streamView {
	var all []*streamView
	known := s.current().byName
	overlaps := func(subject string) bool { return nats.Overlap(subject, filter) }
	for _, t := range s.port.Topics(r.who) {
		switch st := known[streamName(t.Name)]; {
		case st == nil || filter != "" && !slices.ContainsFunc(st.config.Subjects, overlaps):
		case len(st.topic.Partitions) == 1:
			all = append(all, st)
		default:
			for p := range st.topic.Partitions {
				all = append(all, st.part(p))
			}
		}
	}
	slices.SortFunc(all, func(a, b *streamView) int { return strings.Compare(a.name, b.name) })
	return all
}

// streamPage returns the part of the streams that a request asks for.
func (s *Service) streamPage(r *request, most int) ([]*streamView, page, error) {
	var q struct {
		Offset  int    `json:"offset"`
		Subject string `json:"subject"`
	}
	if err := r.decode(&q); err != nil {
		return nil, page{}, err
	}
	all := s.streams(r, q.Subject)
	from := min(max(q.Offset, 0), len(all))
	return all[from:min(from+most, len(all))], page{Total: len(all), Offset: from, Limit: most}, nil
}

// nameStreams serves STREAM.NAMES.
func (s *Service) nameStreams(r *request, _ string) (any, error) {
	streams, p, err := s.streamPage(r, namesPerPage)
	names := make([]string, len(streams))
	for i, st := range streams {
		names[i] = st.name
	}
	return struct {
		page
		Streams []string `json:"streams"`
	}{p, names}, err
}

// listStreams serves STREAM.LIST. Clients page by the number of streams that they have received, so a stream that does not
// respond keeps its place with an empty state, and is listed as missing.
func (s *Service) listStreams(r *request, _ string) (any, error) {
	streams, p, err := s.streamPage(r, infosPerPage)
	answer := struct {
		page
		Streams []*js.StreamInfo `json:"streams"`
		Missing []string         `json:"missing,omitempty"`
	}{page: p, Streams: make([]*js.StreamInfo, 0, len(streams))}
	deadline := s.now().Add(listTimeout)
	estimate := s.estimate(r, slices.DeleteFunc(slices.Clone(streams), (*streamView).bound), deadline)
	waits := make([]func() (stream.Description, error), len(streams))
	asked := 0 // the streams before it
	for i, st := range streams {
		for ; asked < min(i+describedAtOnce, len(streams)); asked++ {
			next := streams[asked]
			waits[asked] = estimate[next]
			if next.bound() {
				waits[asked] = launch(s, func(done func(stream.Description, error)) {
					s.port.DescribeStream(next.at(r.who, deadline), stream.Describe{}, done)
				})
			}
		}
		d, err := waits[i]()
		if s.closed() {
			return nil, errUnavailable
		}
		if err != nil {
			answer.Missing = append(answer.Missing, st.name)
		}
		answer.Streams = append(answer.Streams, s.streamInfo(r, st, &d))
	}
	return answer, err
}

// estimate requests the state of streams without activating them, which would read their whole logs. Every offset counts as a
// record, bytes are those on disk, and only durable queues are seen. It returns a wait function for each stream. The caller has
// checked that the client may describe them.
func (s *Service) estimate(r *request, streams []*streamView, deadline time.Time) map[*streamView]func() (stream.Description, error) {
	if len(streams) == 0 {
		return nil
	}
	names := make([]broker.PartitionName, len(streams))
	for i, st := range streams {
		names[i] = broker.PartitionName{Topic: st.topic.Name, Partition: st.partition}
	}
	logs := sync.OnceValues(launch(s, func(done func([]broker.PartitionLog, error)) {
		broker.DescribeLogs(s.unguarded, r.who, names, deadline, func(l []broker.PartitionLog) { done(l, nil) })
	}))
	listed, _ := await(s, func(done func([]stream.Listed, error)) { s.port.ListQueues(r.who, s.now().Add(countsTimeout), done) })
	queues := map[broker.PartitionName]int{}
	for _, q := range listed {
		queues[broker.PartitionName{Topic: q.Topic, Partition: q.Partition}]++
	}
	waits := make(map[*streamView]func() (stream.Description, error), len(streams))
	for i, st := range streams {
		waits[st] = func() (stream.Description, error) {
			all, err := logs()
			if err != nil {
				return stream.Description{}, err
			}
			l := all[i]
			if l.Err != nil {
				return stream.Description{}, l.Err
			}
			d := stream.Description{Records: int64(l.End - l.Start), First: l.Start, End: l.End, Queues: queues[names[i]]}
			if d.Records > 0 {
				d.Bytes = max(l.Bytes, 0)
			}
			if l.NewestMs >= 0 {
				d.LastTime = time.UnixMilli(l.NewestMs)
			}
			return d, nil
		}
	}
	return waits
}

// account serves INFO. A count that is not available in time is 0.
func (s *Service) account(r *request, _ string) (any, error) {
	streams := s.streams(r, "")
	info := js.AccountInfo{API: js.APIStats{Level: APILevel}}
	if s.may(r.who, access.Describe, access.Resource{Kind: access.Cluster, Name: access.ClusterName}) {
		info.API.Total, info.API.Errors = s.asked.Load(), s.refused.Load()
	}
	info.Streams = len(streams)
	info.Limits = js.AccountLimits{
		MaxMemory: -1, MaxStore: -1, MaxStreams: -1, MaxConsumers: -1, MaxAckPending: -1, MemoryMaxStreamBytes: -1, StoreMaxStreamBytes: -1,
	}
	deadline := s.now().Add(countsTimeout)
	stored := s.storage(r, deadline)
	for _, st := range streams {
		info.Store += stored[broker.PartitionName{Topic: st.topic.Name, Partition: st.partition}]
	}
	queues, _ := await(s, func(done func([]stream.Listed, error)) { s.port.ListQueues(r.who, deadline, done) })
	info.Consumers = len(queues)
	return info, nil
}

// measured is the size of the logs at one point in time.
type measured struct {
	bytes map[broker.PartitionName]uint64
	at    time.Time
}

// storage returns the size of all logs on this node. Measuring visits every log, so the result is cached for a while, for all
// clients. It is read-only.
func (s *Service) storage(r *request, deadline time.Time) map[broker.PartitionName]uint64 {
	if m := s.stored.Load(); m != nil && s.now().Sub(m.at) < storageCacheTTL {
		return m.bytes
	}
	m := &measured{at: s.now(), bytes: map[broker.PartitionName]uint64{}}
	logs, _ := await(s, func(done func(broker.LogDir, error)) {
		s.unguarded.DescribeLogDir(r.who, nil, deadline, func(d broker.LogDir) { done(d, nil) })
	})
	for _, p := range logs.Partitions {
		m.bytes[broker.PartitionName{Topic: p.Topic, Partition: p.Partition}] = uint64(max(p.Bytes, 0))
	}
	s.stored.Store(m)
	return m.bytes
}
