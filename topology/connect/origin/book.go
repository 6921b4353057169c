package origin

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

// Row is a record of the topic of positions. A nil Value deletes its key.
type Row struct{ Key, Value []byte }

// Life is one life of a task, as its batches name it.
type Life struct {
	Producer record.ProducerID
	Epoch    record.ProducerEpoch
}

// Span is the part of a topic in which records of one life may lie that no position has passed.
type Span struct {
	ID       string          `json:"id"`           // of the topic
	Metadata uint64          `json:"metadata"`     // a version of the metadata that has the topic
	From     []record.Offset `json:"from"`         // for each partition that the life has spread records over
	To       []record.Offset `json:"to,omitempty"` // nil: to the end, since the life may still write
}

// The kinds of rows, with which their keys begin.
const (
	kindPosition = "position"
	kindSpan     = "span"
	kindAhead    = "ahead"
)

// of names a topic or a Where of one life.
type of struct {
	Life
	name string
}

func (o of) compare(p of) int {
	return cmp.Or(cmp.Compare(o.Producer, p.Producer), cmp.Compare(o.Epoch, p.Epoch), strings.Compare(o.name, p.name))
}

func (o of) key(kind string) []byte {
	return fmt.Appendf(nil, "%s/%d/%d/%s", kind, o.Producer, o.Epoch, o.name)
}

func parseOf(key string) (of, error) {
	parts := strings.SplitN(key, "/", 3)
	if len(parts) < 3 {
		return of{}, errors.New("its key names no life")
	}
	producer, err1 := strconv.ParseUint(parts[0], 10, 63)
	epoch, err2 := strconv.ParseUint(parts[1], 10, 15)
	if err1 != nil || err2 != nil {
		return of{}, errors.New("its key names no life")
	}
	return of{Life{record.ProducerID(producer), record.ProducerEpoch(epoch)}, parts[2]}, nil
}

type storedPosition struct {
	At   connect.Mark `json:"at"`
	Note string       `json:"note,omitempty"`
}

// PositionRow stores a position, or forgets one that is Gone.
func PositionRow(p connect.Position) Row {
	row := Row{Key: []byte(kindPosition + "/" + p.Where)}
	if !p.Gone {
		row.Value, _ = json.Marshal(storedPosition{p.At, p.Note}) // numbers and text cannot fail
	}
	return row
}

func spanRow(o of, s Span) Row {
	value, _ := json.Marshal(s) // likewise
	return Row{o.key(kindSpan), value}
}

// Book is what the rows say.
type Book struct {
	Positions map[string]connect.Position

	spans map[of]Span
	ahead map[of]bool // the Wheres for which the closed spans of a life count
}

// NewBook has no rows.
func NewBook() *Book {
	return &Book{Positions: map[string]connect.Position{}, spans: map[of]Span{}, ahead: map[of]bool{}}
}

// Apply takes the next row, and keeps none of its bytes. Kinds that a later release may write are passed over.
func (b *Book) Apply(row Row) error {
	kind, rest, _ := strings.Cut(string(row.Key), "/")
	switch kind {
	case kindPosition:
		return b.applyPosition(rest, row.Value)
	case kindSpan, kindAhead:
		o, err := parseOf(rest)
		switch {
		case err != nil:
			return err
		case kind == kindSpan:
			return b.applySpan(o, row.Value)
		case row.Value == nil:
			delete(b.ahead, o)
		default:
			b.ahead[o] = true
		}
	}
	return nil
}

func (b *Book) applyPosition(where string, value []byte) error {
	if value == nil {
		delete(b.Positions, where)
		return nil
	}
	var p storedPosition
	if json.Unmarshal(value, &p) != nil || where == "" {
		return errors.New("it is no position")
	}
	b.Positions[where] = connect.Position{Where: where, At: p.At, Note: p.Note}
	return nil
}

func (b *Book) applySpan(o of, value []byte) error {
	if value == nil {
		delete(b.spans, o)
		return nil
	}
	var s Span
	if json.Unmarshal(value, &s) != nil || len(s.From) == 0 || s.To != nil && len(s.To) != len(s.From) || slices.Min(s.From) < 0 {
		return errors.New("it is no span")
	}
	b.spans[o] = s
	return nil
}
