package statements

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sort"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/internal/querymemory"
	"github.com/millstream-io/millstream/cluster/statements/transient/scan"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/topology/sql"
	"github.com/millstream-io/millstream/topology/sql/format"
)

// sampleRecords is how many of a topic's newest records are used to infer its columns.
const sampleRecords = 100

// sampleBytes bounds a sample of more than one record.
const sampleBytes = 4 << 20

// fitTime is how long a declaration waits for a partition whose records it is checked against.
const fitTime = 5 * time.Second

// sampler infers the columns of topics for one request, once per topic. It checks no ACLs.
type sampler struct {
	ctx     context.Context // of the request
	port    broker.Port
	formats format.Formats
	known   map[string]sample
	records map[string][]sql.Record // by topic

	captured struct {
		tables          []CapturedTable
		asked, complete bool
	}
}

// sample is the inferred shape of a topic's values. If it has no columns, from says what is missing.
type sample struct {
	spec         format.Spec
	format, from string
}

func (e *Engine) sampler(ctx context.Context) *sampler {
	return &sampler{ctx: ctx, port: e.ports.Port, formats: e.formats, known: map[string]sample{}, records: map[string][]sql.Record{}}
}

// values samples a topic in the named format or, with guess, in the format of its schema.
func (s *sampler) values(topic, name string, guess bool) (found sample, err error) {
	key := fmt.Sprint(topic, " ", name, " ", guess)
	if found, ok := s.known[key]; ok {
		return found, nil
	}
	if found, err = s.find(topic, name, guess); err == nil {
		s.known[key] = found
	}
	return found, err
}

func (s *sampler) find(topic, name string, guess bool) (sample, error) {
	for _, candidate := range slices.Sorted(maps.Keys(s.formats)) {
		f, registered := s.formats[candidate].(format.Registered)
		if !registered || !guess && candidate != name {
			continue
		}
		spec, ok, err := s.lookUp(f, topic, false)
		var asFault *schema.Error
		switch {
		case guess && errors.As(err, &asFault) && asFault.Code == schema.NotPermitted: // the node has no registry
		case err != nil || ok:
			return sample{spec, candidate, "the schema of subject " + topic + "-value"}, err
		case !guess:
			return sample{from: "no schema of format " + name + " in subject " + topic + "-value"}, nil
		}
	}
	if name != "JSON" {
		return sample{}, fmt.Errorf("records of format %s do not name them", name)
	}
	records, err := s.newest(topic, requestTime)
	var values [][]byte
	for _, r := range records {
		values = append(values, r.Value)
	}
	if err != nil || len(values) == 0 {
		return sample{from: "neither a schema nor a record"}, err
	}
	found := sample{format: name, from: fmt.Sprintf("its newest %d records", len(values))}
	if len(values) == 1 {
		found.from = "its one record"
	}
	found.spec.Columns, err = format.Infer(values)
	return found, err
}

func (s *sampler) lookUp(f format.Registered, topic string, isKey bool) (format.Spec, bool, error) {
	ctx, cancel := context.WithTimeout(s.ctx, requestTime)
	defer cancel()
	return f.Lookup(ctx, topic, isKey)
}

// newest reads the newest records of a topic whose values are not null, the oldest of them first. within is for each request to a
// partition, so that a wait for memory does not make the topic seem unavailable. With an error, it may return some records.
func (s *sampler) newest(topic string, within time.Duration) ([]sql.Record, error) {
	if records, ok := s.records[topic]; ok {
		return records, nil
	}
	t, err := s.port.Topic(engineCaller, broker.TopicRef{Name: topic})
	if errors.Is(err, fault.UnknownTopicOrPartition) { // an earlier statement will create it
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	var kept []record.Record
	var charged, size int64
	lease := querymemory.FromContext(s.ctx)
	tail := scan.Tail{Port: s.port, Who: engineCaller, Memory: lease, Offsets: sampleRecords, Timeout: within}
	err = tail.Read(s.ctx, t, func(r record.Record) error {
		if r.Value == nil {
			return nil
		}
		r.Key, r.Value = bytes.Clone(r.Key), bytes.Clone(r.Value)
		at := sort.Search(len(kept), func(i int) bool { return kept[i].TimestampMs > r.TimestampMs })
		kept, size = trimSample(slices.Insert(kept, at, r))
		if err := lease.Grow(size-charged, "a sample of records"); err != nil {
			return err
		}
		charged = size
		return nil
	})
	records := make([]sql.Record, len(kept))
	for i, r := range kept {
		records[i] = sql.Record{Key: r.Key, Value: r.Value}
	}
	if err == nil {
		s.records[topic] = records
		return records, nil
	}
	lease.Give(charged)
	if full, ok := errors.AsType[*fault.Error](err); ok && errors.Is(full, querymemory.ErrFull) {
		return nil, full // without the topic's name, which may be hidden from the user
	}
	return records, err
}

// forget frees a topic's records, so that a listing needs the memory of only one sample.
func (s *sampler) forget(topic string) {
	for _, r := range s.records[topic] {
		querymemory.FromContext(s.ctx).Give(int64(len(r.Key) + len(r.Value)))
	}
	delete(s.records, topic)
}

// trimSample keeps the last records that fit a sample, and returns their size.
func trimSample(all []record.Record) (_ []record.Record, size int64) {
	for i, r := range slices.Backward(all) {
		count, n := len(all)-i, int64(len(r.Key)+len(r.Value))
		if count > sampleRecords || count > 1 && size+n > sampleBytes {
			return slices.Delete(all, 0, i+1), size
		}
		size += n
	}
	return all, size
}
