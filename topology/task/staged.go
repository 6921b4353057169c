package task

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// stagedKey is shorter than the keys of all stores. Its row is a write-ahead record of the changes that a transaction is about to
// make to stores without a changelog. Nothing else could recover them if the task attempt ends between that transaction's commit
// and the write of its rows.
var stagedKey = []byte{0}

// proofNote is the prefix of a transaction's id in the commit metadata. The offsets alone do not show whether it has committed,
// because a punctuation advances none.
const proofNote = " staged="

// staged is the content of that row: the offsets that the transaction commits, by input, and the rows that belong to them. If the
// first row has stagedKey, it holds the proof instead.
type staged struct {
	positions []record.Offset
	rows      []state.StateRow
}

// stage writes the frozen rows of stores without a changelog to the staging row, where readers do not see them.
func (c *Core) stage(of *snapshot) error {
	s := c.stores
	if s.disk == nil || s.dirty.frozen == nil || !slices.ContainsFunc(s.all, (*storeRows).onDiskAlone) {
		return nil
	}
	next := staged{positions: of.positions}
	for i := range s.dirty.frozen.rows {
		if r := &s.dirty.frozen.rows[i]; s.of(r.key).onDiskAlone() {
			next.rows = append(next.rows, r.change())
		}
	}
	if len(next.rows) == 0 {
		return nil
	}
	if c.out.inTransaction {
		of.proof = fmt.Sprintf("%s%d.%d;", proofNote, c.cfg.Epoch, of.round)
		next.rows = slices.Insert(next.rows, 0, state.StateRow{Key: stagedKey, Value: []byte(of.proof)})
	}
	s.staged = true
	return s.disk.Apply([]state.StateRow{{Key: stagedKey, Value: next.encode()}}, s.disk.Mark())
}

func (r *storeRows) onDiskAlone() bool { return r.plan.Changelog == "" && !r.plan.InMemory }

// unstage applies what an earlier task attempt has staged if its transaction has committed, and drops it otherwise.
func (c *Core) unstage(committed []Position) error {
	db := c.stores.disk
	if db == nil {
		return nil
	}
	row, there, err := db.Get(nil, stagedKey)
	if err == nil && db.Mark() == nil && c.transacts && slices.ContainsFunc(c.stores.all, (*storeRows).onDiskAlone) {
		return db.Apply(nil, c.restoredMark()) // only a mark shows another topology that the staged rows are not its own
	}
	if err != nil || !there {
		return err
	}
	was, err := decodeStaged(row)
	if err != nil {
		return err
	}
	rows, mark := []state.StateRow{{Key: stagedKey}}, db.Mark()
	proven := true
	if len(was.rows) > 0 && bytes.Equal(was.rows[0].Key, stagedKey) {
		proven = slices.ContainsFunc(committed, func(p Position) bool { return strings.Contains(p.Note, string(was.rows[0].Value)) })
		was.rows = was.rows[1:]
	}
	if proven && len(was.positions) == len(c.inputs) && !slices.ContainsFunc(committed, func(p Position) bool {
		i := c.inputOf(p.Topic)
		return i >= 0 && was.positions[i] != p.Committed && (p.Committed != NotCommitted || was.positions[i] != p.Start)
	}) {
		c.loaded.inputs = map[string]record.Offset{}
		for i, in := range c.inputs {
			c.loaded.inputs[in.source.Topic] = was.positions[i]
		}
		rows, mark = append(rows, was.rows...), c.restoredMark()
	}
	return db.Apply(rows, mark)
}

// encode writes the number of offsets and each offset as varints, then each row's key, a flag for whether it has a value, and the
// value.
func (s staged) encode() []byte {
	b := protowire.AppendVarint(nil, uint64(len(s.positions)))
	for _, p := range s.positions {
		b = protowire.AppendVarint(b, uint64(p))
	}
	for _, r := range s.rows {
		b = protowire.AppendVarint(protowire.AppendBytes(b, r.Key), protowire.EncodeBool(r.Value != nil))
		b = protowire.AppendBytes(b, r.Value)
	}
	return b
}

// decodeStaged reads what encode wrote; the rows are parts of b. Error: fault.CorruptRecord.
func decodeStaged(b []byte) (s staged, err error) {
	took := func(n int) {
		if n < 0 {
			n, err = len(b), fault.New(fault.CorruptRecord, "the staged rows are cut short")
		}
		b = b[n:]
	}
	number := func() uint64 { v, n := protowire.ConsumeVarint(b); took(n); return v }
	field := func() []byte { v, n := protowire.ConsumeBytes(b); took(n); return v }
	for n := number(); n > 0 && err == nil; n-- {
		s.positions = append(s.positions, record.Offset(number()))
	}
	for len(b) > 0 {
		key, has, value := field(), number() != 0, field()
		if !has {
			value = nil
		}
		s.rows = append(s.rows, state.StateRow{Key: key, Value: value})
	}
	return s, err
}
