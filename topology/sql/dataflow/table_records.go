package dataflow

// How the records of a table reach the operator.Table that orders them. The first processor after the source reads a record's version,
// and whether it is a truncation. Both travel in a header, which each later processor removes or passes on. A table that a query
// writes has each key in one partition and needs no versions, so only its truncations have the header.
//
//	source → [input-N topic, once the source has grown] → keyRecords → [table-N topic, a truncation to every partition] → Table

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	records "github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/sql/dataflow/internal/operator"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// versionHeader has 't' for a truncation or 'r', and then perhaps the key's hash and a source.Version. It never leaves the query.
const versionHeader = "ms-version"

// versionAt is where the version begins in that header.
const versionAt = 1 + 4

// forgetInterval is how often a Table looks for deletions that it can forget.
const forgetInterval = time.Minute

var errNotUpgraded = errors.New("the captured table was truncated, which a query can follow across partitions only when all nodes are " +
	"upgraded; finish the upgrade, and the query goes on")

// tableRecords is the part of a processor that gets the records of a table.
type tableRecords struct {
	in       *input // nil: the processor gets other records
	first    bool   // it follows the source
	passes   bool   // it passes the header on
	versions bool   // the records of several partitions meet
	mayGrow  bool   // it has versions although they do not meet yet; see lowering.mayGrow
	inPlace  bool   // the table is stored in this task, as long as its topic has not grown

	checkedAt       time.Time // the step in which the next three were read
	upgraded, grown bool
	placement       source.Placement
	version         source.Version
	shared          source.Misfits // see noteMisfits
	misplaced       bool           // the current record; see input.misplaces
	misplacedAt     time.Time      // when the first one came
}

func (p *processor) initTable() {
	if t, ok := p.op.(*operator.Table); ok {
		p.task.Continue, p.task.Barrier = p.continueWith, p.ctx.Barrier
		t.Placement, t.Doubt = p.table.in.placement, p.table.in.doubtOrder
		if p.ticks = p.table.versions || p.table.mayGrow; p.ticks {
			p.repeat(forgetInterval, forgetInterval, t.ForgetDeletions)
		}
	}
}

// continueWith runs each step as a record of its own, with the time of the current one.
func (p *processor) continueWith(step func(*operator.Task) bool) {
	r := record{NullKey: true, Meta: topology.Meta{Time: p.out.Time}}
	p.ctx.Continue(func() (bool, error) {
		r.Offset-- // see fanOutCause
		p.begin(&r)
		more := step(&p.task)
		return more, p.task.Err
	})
}

// readVersion sets Task.Version and Task.Truncates, and updates the header. It leaves a truncation without a value.
func (p *processor) readVersion(r *record) error {
	t, v := &p.task, &p.table
	var header []byte
	if last := len(r.Headers) - 1; last >= 0 && r.Headers[last].Key == versionHeader {
		header, r.Headers = r.Headers[last].Value, r.Headers[:last]
	}
	if t.Version, t.Truncates = nil, false; v.first {
		if err := p.readSourceVersion(r); err != nil {
			return err
		}
	} else if len(header) > 0 {
		var ok bool
		if v.version, ok = source.ParseVersion(header[min(versionAt, len(header)):]); ok {
			t.Version, t.KeyHash = &v.version, binary.BigEndian.Uint32(header[1:])
		}
		t.Truncates = header[0] == 't'
	}
	if v.passes && (t.Truncates || t.Version != nil) {
		if header = append(make([]byte, 0, 64), 'r'); t.Truncates {
			header[0] = 't'
		}
		if t.Version != nil {
			header = t.Version.Append(binary.BigEndian.AppendUint32(header, t.KeyHash))
		}
		r.Headers = append(slices.Clip(r.Headers), records.Header{Key: versionHeader, Value: header})
	}
	return nil
}

func (p *processor) readSourceVersion(r *record) error {
	t, v := &p.task, &p.table
	if now := p.ctx.Now(); !now.Equal(v.checkedAt) {
		v.placement = v.in.placement() // first, so that it is no newer than grown
		v.checkedAt, v.upgraded, v.grown = now, v.upgraded || v.in.cluster.upgraded(), v.inPlace && v.in.grown()
	}
	if t.Truncates = len(r.Value) > p.width; t.Truncates {
		r.Value = nil
	}
	previous := v.version
	switch {
	case v.grown, p.awaitsMetadata():
		return errGrown
	case v.upgraded && (v.versions || v.mayGrow || t.Truncates):
		v.version, t.Version = v.in.decoder.Version(t.Partition, p.ctx.Input()), &v.version
		t.KeyHash, v.version.AppendTime = source.HashKey(p.ctx.Input().Key), p.ctx.InputHasAppendTime()
	case v.versions && t.Truncates:
		return stopped{errNotUpgraded}
	}
	if why := p.doubt(previous); why != "" && v.in.failed != nil {
		v.in.failed(syntax.Pos{}, why)
	}
	return nil
}

// doubt says why the results may be wrong after the current record of the source, or returns "".
func (p *processor) doubt(previous source.Version) (why string) {
	v, in, r := &p.table, p.table.in, p.ctx.Input()
	switch {
	case p.task.Truncates && in.latest:
		return "topic " + in.Topic + " has a truncation, and the query began at the latest record, so it deletes only the rows that it has seen"
	case p.task.Truncates:
		why = in.decoder.TruncationDoubt(r)
	case v.misplaced:
		return "a key of topic " + in.Topic + " has moved to another partition, so its row may count twice; create the query again"
	default:
		why = p.movedKeys()
	}
	if why == "" && v.versions {
		why = in.decoder.OrderDoubt(previous, v.version, r)
	}
	return why
}

// keyedRecords adds the operator that sets the keys by which a Table stores records. If they move to other tasks, it copies each
// truncation to all of those. width is that of its output.
func (l *lowering) keyedRecords(in *input, f flow, moves bool, width int, rekey operator.Func) stream {
	keys := []string{""}
	if moves {
		keys = keyPerPartition(f.partitions)
	}
	p := processor{rekeys: true, table: tableRecords{in: in, first: !in.gathered, passes: true, versions: moves, inPlace: !moves}}
	p.table.mayGrow = l.mayGrow(in)
	return l.process(f, p, func() operator.Operator {
		return operator.Func(func(t *operator.Task, c operator.Change) {
			if !t.Truncates {
				rekey(t, c)
				return
			}
			for _, t.Key = range keys {
				t.Emit(operator.Change{Old: make(row.Row, width)})
			}
		})
	})
}

// keyPerPartition returns a record key for each partition of a topic.
func keyPerPartition(partitions int) []string {
	keys := make([]string, partitions)
	for i, found := 0, 0; found < partitions; i++ {
		key := strconv.Itoa(i)
		if p := records.PartitionFor([]byte(key), partitions); keys[p] == "" {
			keys[p], found = key, found+1
		}
	}
	return keys
}

// storeRecords adds the Table after keyedRecords.
func (l *lowering) storeRecords(in *input, f flow, moves bool, s store, table operator.Table) stream {
	p := f.processorWith(s)
	p.rekeys, p.upserts = table.KeysOnly, table.KeysOnly
	p.table = tableRecords{in: in, versions: moves || in.gathered, mayGrow: l.mayGrow(in)}
	return l.process(f, p, func() operator.Operator { return new(table) }, topology.Named(s.handle.Name()), s.using())
}

// lookedUp returns the records of a table for a lookup join, or with history for a temporal one, after rekey has run in p. The stores
// of those joins cannot be truncated, so a Table before them turns a truncation into deletions. A history of several partitions would
// need those for keys that have not arrived yet.
func (l *lowering) lookedUp(in *input, f flow, history bool, p processor, rekey operator.Func) flow {
	p.table = tableRecords{in: in, first: !in.gathered}
	orderable := in.ValueFormat == source.DebeziumFormat && (!history || in.Partitions == 1)
	if orderable && (l.query.OrdersLookups || l.transient) || !history && l.ordersMovedKeys(in) {
		f, p.table.first = l.orderedRecords(in, f, history), false
	} else {
		in.unordered, l.plan.CanOrderLookups = in.unordered || !history, l.plan.CanOrderLookups || orderable
		if !history {
			l.plan.Unordered = append(l.plan.Unordered, in.Topic)
		}
	}
	f.stream = l.process(f, p, func() operator.Operator { return in.refuseTruncations(rekey) })
	return f
}

func (in *input) refuseTruncations(next operator.Func) operator.Func {
	return func(t *operator.Task, c operator.Change) {
		if !t.Truncates {
			next(t, c)
			return
		}
		t.Fail(stopped{fmt.Errorf("table %s was truncated, which this join cannot follow; run CREATE MATERIALIZED VIEW … AS SELECT * FROM "+
			"%[1]s, and join that view instead", syntax.QuoteName(in.Name))})
	}
}

// orderedRecords returns the records of f that no other has overtaken, with deletions in place of truncations.
func (l *lowering) orderedRecords(in *input, f flow, history bool) flow {
	name, columns, moves := l.name("keys"), f.columns, in.Partitions != 1
	s := l.store(name, "the keys of "+syntax.QuoteName(in.Name), boundTables)
	if history && in.gathered { // it needs the overtaken records too; the store stays, so that the task keeps its others
		f.stream = l.process(f, processor{upserts: true}, func() operator.Operator { return forwardRecords }, topology.Named(name), s.using())
		return f
	}
	f.stream = l.keyedRecords(in, f, moves, len(columns)+1, in.keyRecords(func(t *operator.Task) row.Value { return row.FromText(t.Key) }))
	if f.columns = append(slices.Clip(columns), row.Column{Type: row.Of(row.Varchar)}); moves {
		f = l.exchange(f, nil, name, f.partitions)
	}
	f.stream = l.storeRecords(in, f, moves, s, operator.Table{Width: len(f.columns), Origin: -1, KeysOnly: true})
	f.columns = columns
	return f
}

var forwardRecords = operator.Func(func(t *operator.Task, c operator.Change) { t.Forward(c) })
