package statements

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/internal/querymemory"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/topology/sql"
	"github.com/millstream-io/millstream/topology/sql/format"
)

// sampleRecords is how many of a topic's newest records are used to infer its columns.
const sampleRecords = 100

// sampleBytes bounds a sample of more than one record.
const sampleBytes = 4 << 20

// fitTime is how long a declaration waits for the records that it is checked against.
const fitTime = 5 * time.Second

// sampler infers the columns of topics for one request, once per topic. It checks no ACLs.
type sampler struct {
	ctx     context.Context // of the request
	client  *client.Client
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
	return &sampler{ctx: ctx, client: e.ports.Client, formats: e.formats, known: map[string]sample{}, records: map[string][]sql.Record{}}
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

// newest reads the newest records of a topic whose values are not null, the oldest of them first. It does not wait for memory, since
// that would use up its time, and the topic would seem unavailable.
func (s *sampler) newest(topic string, within time.Duration) ([]sql.Record, error) {
	if records, ok := s.records[topic]; ok {
		return records, nil
	}
	ctx, cancel := context.WithTimeout(s.ctx, within)
	defer cancel()
	if _, err := s.client.Topic(ctx, topic); errors.Is(err, fault.UnknownTopicOrPartition) { // an earlier statement will create it
		return nil, nil
	}
	k := s.client.Consumer()
	defer k.Close()
	if err := k.Assign(ctx, topic, client.FromLast(sampleRecords)); err != nil {
		return nil, err
	}
	ends, err := k.Ends(ctx)
	var kept []client.Record
	var charged int64
	lease := querymemory.FromContext(s.ctx)
	for err == nil && !k.Reached(ends) {
		var polled []client.Record
		polled, err = k.Poll(ctx)
		for _, r := range polled {
			if r.Value != nil {
				kept = append(kept, client.Record{TimestampMs: r.TimestampMs, Key: bytes.Clone(r.Key), Value: bytes.Clone(r.Value)})
			}
		}
		slices.SortStableFunc(kept, func(a, b client.Record) int { return cmp.Compare(a.TimestampMs, b.TimestampMs) })
		var size int64
		kept, size = trimSample(kept)
		if err := lease.Grow(size-charged, "a sample of records"); err != nil { // the topic's name may be hidden from the user
			lease.Give(charged)
			return nil, err
		}
		charged = size
	}
	records := make([]sql.Record, len(kept))
	for i, r := range kept {
		records[i] = sql.Record{Key: r.Key, Value: r.Value}
	}
	if err == nil {
		s.records[topic] = records
	} else {
		lease.Give(charged)
	}
	return records, err
}

// trimSample keeps the last records that fit a sample, and returns their size.
func trimSample(all []client.Record) (_ []client.Record, size int64) {
	for i, r := range slices.Backward(all) {
		count, n := len(all)-i, int64(len(r.Key)+len(r.Value))
		if count > sampleRecords || count > 1 && size+n > sampleBytes {
			return slices.Delete(all, 0, i+1), size
		}
		size += n
	}
	return all, size
}
