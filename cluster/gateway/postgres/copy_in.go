package postgres

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/millstream-io/millstream/cluster/gateway/postgres/internal/copyformat"
	"github.com/millstream-io/millstream/cluster/internal/querymemory"
	"github.com/millstream-io/millstream/cluster/internal/tempfile"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// copyIn runs COPY … FROM STDIN. The engine checks the table and the permissions before the client is asked for data, and again
// when the spool has all of it. Only then are the rows read, and written.
func (c *conn) copyIn(p *portal, command *syntax.SessionCommand) (tag string, err error) {
	in := &incomingRows{conn: c, write: pendingWrite{tag: "COPY FROM", writesRows: true, sentBytes: len(command.Text)}}
	load := statements.Load{Into: command.Name, Defaulted: func() []int { return in.rows.Defaulted() }}
	for _, o := range command.Options {
		switch o.Name.Text {
		case "column":
			load.Columns = append(load.Columns, syntax.Name{Text: o.Value, Quoted: o.Name.Quoted, Pos: o.ValuePos})
		case "where":
			load.Where = o.Value
		default:
			in.options = append(in.options, o)
		}
	}
	var result statements.Result
	err = c.call(func(ctx context.Context) (err error) {
		lease := c.memory.kept.Sibling()
		defer lease.Release()
		in.spool = spool{
			reserve: func(bytes int64) error { return lease.Take(ctx, bytes, "the data of COPY") },
			file:    tempfile.File{Space: c.server.spools, Client: querymemory.ClientOf(c.who())},
		}
		defer in.spool.file.Remove()
		load.Receive = func(columns []row.Column) error {
			in.err = in.receive(ctx, columns)
			return in.err
		}
		load.Rows = func([]row.Column) iter.Seq2[row.Row, error] { return in.all }
		result, err = c.executeWrite(ctx, &in.write, func() (statements.Result, error) {
			return c.server.engine.Load(ctx, c.request(p.text), load)
		})
		return in.explain(err, folded(command.Name))
	})
	if in.data != nil {
		in.data.skipMessage()
	}
	if err != nil {
		return "", located{error: err, text: p.text} // its positions are those of the whole text
	}
	return countTag("COPY", result.Rows), nil
}

// incomingRows is the client's side of a COPY FROM.
type incomingRows struct {
	conn    *conn
	options []syntax.Property
	write   pendingWrite
	spool   spool

	data *copyData          // nil until the client is asked for data
	rows *copyformat.Reader // nil until all has arrived

	err error // why the engine has not got all rows
}

// receive asks the client for its data, and spools it until CopyDone.
func (in *incomingRows) receive(ctx context.Context, columns []row.Column) error {
	c := in.conn
	f, err := copyformat.New(copyformat.From, in.options, columns)
	if err != nil {
		return err
	}
	overall, codes := copyFormatCodes(f, len(columns))
	c.send(&pgproto3.CopyInResponse{OverallFormat: overall, ColumnFormatCodes: codes})
	c.flush()
	in.data = c.openCopyData(ctx, &in.write)
	defer in.data.close()
	if err := in.spool.fill(in.data); err != nil {
		return err
	}
	in.rows = f.NewReader(in.spool.reader(), c.codec(), copyformat.Limits{RowBytes: maxMessageBytes, Reserve: in.spool.reserve})
	return nil
}

func (in *incomingRows) all(yield func(row.Row, error) bool) {
	if in.err = in.read(yield); in.err != nil {
		yield(nil, in.err)
	}
}

func (in *incomingRows) read(yield func(row.Row, error) bool) error {
	for {
		r, err := in.rows.Next()
		if in.write.complete = errors.Is(err, io.EOF); in.write.complete {
			return nil
		}
		if err != nil || !yield(r, nil) {
			return err
		}
	}
}

// explain takes the engine's error, and prefers the one that the engine has got from the rows. An error about a row gets its line.
func (in *incomingRows) explain(err error, table string) error {
	var line int64
	var column string
	switch own, malformed := errors.AsType[*copyformat.Error](in.err); {
	case malformed:
		err, line, column = copyError(own), own.Line, own.Column
	case in.err != nil:
		err = in.err
	case errors.Is(err, statements.ErrRowRejected):
		err, line = unlocated(err), in.rows.Line()
	}
	if line == 0 {
		return err
	}
	return withContext{err, fmt.Sprintf("COPY %s, line %d", table, line) + choose(column == "", "", ", column "+column)}
}
