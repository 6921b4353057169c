package clustertest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/millstream-io/millstream/cluster/internal/iceberg"
	"github.com/millstream-io/millstream/state/objectstore"
	"github.com/millstream-io/millstream/topology/connect"
)

// TableSink returns a stand-in for iceberg-sink, for tests of the built-in catalog that need no Parquet. It creates a table for each
// topic, or one for all with the setting table. Each record becomes exactly one commit, with one row and a file of ten bytes.
func TableSink() connect.Plugin {
	return connect.Plugin{
		Name: iceberg.SinkName, Keys: []connect.Key{{Name: "table", Doc: "the table of all topics"}}, ValueConverter: "bytes",
		Sink: func(t connect.Task) connect.Sink { return &tableSink{task: t} },
	}
}

type tableSink struct {
	iceberg.Catalog
	task connect.Task
}

func (s *tableSink) Open(context.Context, []connect.Partition) (err error) {
	s.Catalog, err = s.task.Services.(*iceberg.Services).Catalog()
	return err
}

func (*tableSink) Close() error { return nil }

func (s *tableSink) Write(ctx context.Context, records []connect.Record) error {
	for _, r := range records {
		if err := s.commit(ctx, r); err != nil {
			return err
		}
	}
	return nil
}

func (s *tableSink) commit(ctx context.Context, r connect.Record) error {
	name, topics := iceberg.Name{Namespace: s.task.Connector, Table: cmp.Or(s.task.Config["table"], r.Topic)}, r.Topic
	if name.Table != r.Topic {
		topics = s.task.Config["topics"]
	}
	t, err := s.Load(ctx, name)
	if errors.Is(err, iceberg.ErrNoTable) {
		t, err = s.Create(ctx, name, iceberg.Draft{
			Fields: []iceberg.Field{
				{ID: 1, Name: "value", Type: iceberg.Type{Kind: iceberg.Binary}},
				{ID: 2, Name: "ms_timestamp", Required: true, Type: iceberg.Type{Kind: iceberg.TimestampTZ}},
			},
			Partitions: []iceberg.PartitionField{{SourceID: 2, ID: iceberg.FirstPartitionID, Name: "day", Transform: "day"}},
			Properties: map[string]string{iceberg.PropertyTopics: topics, iceberg.PropertyMode: "append"},
		})
	}
	if err != nil {
		return err
	}
	next := fmt.Sprintf("next.%s.%d", r.Topic, r.Place.Number)
	if offset, _ := strconv.ParseInt(t.Properties[next], 10, 64); int64(r.Place.Offset) < offset {
		return nil // an earlier attempt has written it
	}
	n := t.LastSequence + 1
	store, key, err := s.Locate(fmt.Sprintf("%s/data/%d", t.Location, n))
	if err != nil {
		return err
	}
	if err := objectstore.PutBytes(ctx, store, key, fmt.Appendf(nil, "%010d", r.Place.Offset)); err != nil {
		return err
	}
	count := strconv.FormatInt(n, 10)
	_, err = s.Commit(ctx, t, iceberg.Change{
		Properties: map[string]string{iceberg.PropertyNewest: fmt.Sprint(r.Time.UnixMilli()), next: fmt.Sprint(int64(r.Place.Offset) + 1)},
		Snapshot: &iceberg.Snapshot{ID: n, Sequence: n, TimestampMs: s.task.Now().UnixMilli(), Summary: map[string]string{
			iceberg.TotalRows: count, iceberg.TotalDataFiles: count, iceberg.TotalBytes: count + "0",
		}},
	})
	return err
}
