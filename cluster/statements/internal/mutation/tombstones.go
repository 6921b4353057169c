package mutation

import (
	"context"

	"github.com/millstream-io/millstream/cluster/statements/internal/atomicwrite"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/sql/batch"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
)

// Tombstones passes a record that deletes each row of a table, and holds none. The record is valid during the call. Of env it uses
// Reader, Topic and NowMs.
func Tombstones(ctx context.Context, table source.Source, env Env, emit func(*atomicwrite.Record) error) error {
	v, request := evaluation{Env: env}, batch.Request{Source: table, Fields: table.KeyColumns()}
	var out atomicwrite.Record
	return env.Reader.ScanKeys(ctx, request, func(_ row.Row, p record.Partition, from *record.Record) error {
		out = v.tombstone(&stored{partition: p, record: source.Record{Key: append([]byte{}, from.Key...)}})
		return emit(&out)
	})
}
