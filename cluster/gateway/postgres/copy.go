package postgres

import (
	"errors"
	"slices"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/millstream-io/millstream/cluster/gateway/postgres/codec"
	"github.com/millstream-io/millstream/cluster/gateway/postgres/internal/copyformat"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// copyOut runs COPY … TO STDOUT.
func (c *conn) copyOut(p *portal, command *syntax.SessionCommand) (tag string, err error) {
	f, err := copyformat.New(copyformat.To, command.Options, p.columns)
	if err != nil {
		return "", copyError(err)
	}
	overall, codes := copyFormatCodes(f, len(p.columns))
	c.send(&pgproto3.CopyOutResponse{OverallFormat: overall, ColumnFormatCodes: codes})
	w := f.NewWriter(c.codec())
	header, err := w.AppendHeader(nil)
	if err != nil {
		return "", copyError(err)
	}
	c.sendCopyData(header)
	p.exports = true
	var unwritable error
	rows, err := c.advance(p, allRows, func(dst []byte, r row.Row) []byte {
		message, err := w.AppendRow(append(dst, 'd', 0, 0, 0, 0), r)
		if err != nil {
			unwritable = copyError(err)
			p.cursor.cancel(unwritable)
			return dst
		}
		return endMessage(message, len(dst))
	})
	if unwritable != nil { // the query may have ended before it was canceled
		return "", unwritable
	}
	if err == nil {
		c.sendCopyData(w.AppendEnd(nil))
		c.send(&pgproto3.CopyDone{})
	}
	return countTag("COPY", rows), err
}

func (c *conn) sendCopyData(data []byte) {
	if len(data) > 0 {
		c.send(&pgproto3.CopyData{Data: data})
	}
}

func copyFormatCodes(f *copyformat.Format, columns int) (overall byte, codes []uint16) {
	code := codec.Text
	if f.Binary() {
		code = codec.Binary
	}
	return byte(code), slices.Repeat([]uint16{uint16(code)}, columns)
}

// copyError gives an error of the options or the data its SQLSTATE.
func copyError(err error) error {
	if own, ok := errors.AsType[*copyformat.Error](err); ok {
		return &sqlError{code: own.Code, message: own.Message, hint: own.Hint}
	}
	return err
}
