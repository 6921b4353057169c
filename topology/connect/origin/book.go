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

// Row is a record of the source offsets topic. A nil Value is a tombstone.
type Row struct{ Key, Value []byte }

// Attempt identifies a task attempt by the producer ID and epoch in its batches.
type Attempt struct {
	Producer record.ProducerID
	Epoch    record.ProducerEpoch
}

// Span is the range of a topic that may hold records of one task attempt that no committed source offset covers yet.
type Span struct {
	ID       string          `json:"id"`           // of the topic
	Metadata uint64          `json:"metadata"`     // a metadata version that has the topic
	From     []record.Offset `json:"from"`         // for each partition that the task attempt has spread records over
	To       []record.Offset `json:"to,omitempty"` // nil means the log end, since the task attempt may still write
}

// The kinds of rows. Each key starts with its kind.
const (
	kindPosition = "position"
	kindSpan     = "span"
	kindAhead    = "ahead"
)

// attemptKey identifies a topic or a source partition (Where) of one task attempt.
type attemptKey struct {
	Attempt
	name string
}

func (o attemptKey) compare(p attemptKey) int {
	return cmp.Or(cmp.Compare(o.Producer, p.Producer), cmp.Compare(o.Epoch, p.Epoch), strings.Compare(o.name, p.name))
}

func (o attemptKey) key(kind string) []byte {
	return fmt.Appendf(nil, "%s/%d/%d/%s", kind, o.Producer, o.Epoch, o.name)
}

func parseAttemptKey(key string) (attemptKey, error) {
	parts := strings.SplitN(key, "/", 3)
	if len(parts) < 3 {
		return attemptKey{}, errors.New("its key names no task attempt")
	}
	producer, err1 := strconv.ParseUint(parts[0], 10, 63)
	epoch, err2 := strconv.ParseUint(parts[1], 10, 15)
	if err1 != nil || err2 != nil {
		return attemptKey{}, errors.New("its key names no task attempt")
	}
	return attemptKey{Attempt{record.ProducerID(producer), record.ProducerEpoch(epoch)}, parts[2]}, nil
}

type storedPosition struct {
	At   connect.Mark `json:"at"`
	Note string       `json:"note,omitempty"`
}

// PositionRow returns the row that stores a source offset, or deletes it if it is Gone.
func PositionRow(p connect.Position) Row {
	row := Row{Key: []byte(kindPosition + "/" + p.Where)}
	if !p.Gone {
		row.Value, _ = json.Marshal(storedPosition{p.At, p.Note}) // numbers and text cannot fail
	}
	return row
}

func spanRow(o attemptKey, s Span) Row {
	value, _ := json.Marshal(s) // likewise
	return Row{o.key(kindSpan), value}
}

// Book is the state that the rows of the source offsets topic add up to.
type Book struct {
	Positions map[string]connect.Position

	spans map[attemptKey]Span
	ahead map[attemptKey]bool // the source partitions for which the closed spans of a task attempt count
}

// NewBook returns an empty Book.
func NewBook() *Book {
	return &Book{Positions: map[string]connect.Position{}, spans: map[attemptKey]Span{}, ahead: map[attemptKey]bool{}}
}

// Apply applies the next row, and retains none of its bytes. It skips unknown kinds, which a later release may write.
func (b *Book) Apply(row Row) error {
	kind, rest, _ := strings.Cut(string(row.Key), "/")
	switch kind {
	case kindPosition:
		return b.applyPosition(rest, row.Value)
	case kindSpan, kindAhead:
		o, err := parseAttemptKey(rest)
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
		return errors.New("it is not a source offset")
	}
	b.Positions[where] = connect.Position{Where: where, At: p.At, Note: p.Note}
	return nil
}

func (b *Book) applySpan(o attemptKey, value []byte) error {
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
