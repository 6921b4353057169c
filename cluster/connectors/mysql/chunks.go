package mysql

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/millstream-io/millstream/cluster/connectors/capture"
)

// chunkReader implements capture.ChunkReader with a view that has no transaction.
type chunkReader struct{ *view }

// OpenChunks implements capture.Comparable.
func (d *database) OpenChunks(ctx context.Context) (capture.ChunkReader, error) {
	limit := fmt.Sprint("SET max_execution_time = ", capture.ChunkTimeout.Milliseconds())
	if d.mariadb {
		limit = fmt.Sprint("SET max_statement_time = ", capture.ChunkTimeout.Seconds())
	}
	v, err := d.openView(ctx, func(v *view) error {
		_, err := v.conn.ask(limit)
		return err
	})
	if err != nil {
		return nil, err
	}
	return chunkReader{v.(*view)}, nil
}

// ScanChunk runs one statement and streams its rows.
func (r chunkReader) ScanChunk(_ context.Context, t *capture.Table, c capture.Chunk, each func(capture.Row) error) error {
	r.conn.within(queryTimeout)
	return r.conn.each(r.selectChunk(t, c), each)
}

// End is always exact.
func (r chunkReader) End(context.Context, bool) (uint64, error) {
	end, err := r.d.end(r.conn)
	if err != nil {
		return 0, err
	}
	return end.point().At, nil
}

// Undecided implements capture.Comparable with the prepared XA transactions. One that this attempt has not read may have changed any
// table.
func (d *database) Undecided(_ context.Context, n capture.Name) ([]string, error) {
	ids, err := d.recoverXA()
	if code(err) != 0 { // MySQL asks for a privilege; those that this attempt has read remain
		ids, err = slices.Collect(maps.Keys(d.prepared)), nil
	}
	return slices.DeleteFunc(ids, func(id string) bool { return !d.prepared[id].mayChange(n) }), err
}
