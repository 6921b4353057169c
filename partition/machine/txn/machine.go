package txn

import (
	"encoding/binary"
	"maps"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// snapshotVersion is the first byte of a snapshot. The number of rows follows, then the key and the value of each as the log
// has them, with their lengths in front; numbers are varints.
const snapshotVersion = 1

// maxBatchBytes bounds what a compressed batch of rows may take in memory.
const maxBatchBytes = 16 << 20

// Machine folds the batches of one partition of __transaction_state into rows. It is the partition.Machine of that replica
// and, like it, is used by one goroutine at a time.
type Machine struct{ rows map[string]Row }

// Load requests one id; the response is a Row, which is Dead where the id does not exist.
type Load struct{ ID string }

// List requests all ids of the partition; the response is a []Row, ascending by id.
type List struct{}

// Unfinished requests the ids whose State is Open: they need a Coordinator even without a request. The response is a []string,
// ascending.
type Unfinished struct{}

// Aged requests ids without an open transaction that were last used before BeforeMs; the response is a []string, ascending, of at
// most Limit.
type Aged struct {
	BeforeMs int64
	Limit    int
}

// Size asks how many ids there are, which costs nothing; the response is an int.
type Size struct{}

// Count requests counts; the response is Counted.
type Count struct{}

// Counted is the response to Count: how many ids there are, how many of them are Open, and when the oldest of those began, in
// Unix ms, or -1.
type Counted struct {
	IDs, Open int
	OldestMs  int64
}

// New returns the machine of an empty partition.
func New() *Machine { return &Machine{rows: map[string]Row{}} }

// Admit rejects anything that is not a row. Errors: fault.InvalidRequest, fault.CorruptRecord, fault.UnsupportedVersion.
func (m *Machine) Admit(t state.EntryType, payload []byte) error {
	if t != state.EntryRecords {
		return fault.New(fault.InvalidRequest, "the log of transactional ids takes records, no commands")
	}
	return eachRow(payload, func(Row) {})
}

// Apply takes one committed entry of records; others do nothing. It never returns an error.
func (m *Machine) Apply(e state.Entry) error {
	if e.Type == state.EntryRecords {
		err := eachRow(e.Payload(), m.put)
		must(err == nil, "entry %d: %v", e.Index, err)
	}
	return nil
}

func (m *Machine) put(r Row) {
	if r.State == Dead {
		delete(m.rows, r.ID)
	} else {
		m.rows[r.ID] = r
	}
}

// Query serves Load, List, Unfinished, Aged, Size and Count.
func (m *Machine) Query(question any) any {
	switch q := question.(type) {
	case Load:
		if r, ok := m.rows[q.ID]; ok {
			return r
		}
		return absent(q.ID)
	case List:
		return m.list()
	case Unfinished:
		return m.ids(func(r Row) bool { return r.State.Open() })
	case Aged:
		ids := m.ids(func(r Row) bool { return !r.State.Open() && r.UpdatedMs < q.BeforeMs })
		return ids[:min(len(ids), max(q.Limit, 0))]
	case Size:
		return len(m.rows)
	case Count:
		return m.count()
	}
	must(false, "query of type %T", question)
	return nil
}

// Snapshot returns all rows, encoded: equal states give equal bytes.
func (m *Machine) Snapshot() []byte {
	b := binary.AppendUvarint([]byte{snapshotVersion}, uint64(len(m.rows)))
	for _, r := range m.list() {
		b = appendSized(appendSized(b, encodeKey(r.ID)), encodeValue(&r))
	}
	return b
}

// Restore replaces the state with a snapshot, and does not retain its bytes. After an error the state is unchanged. Errors:
// fault.CorruptRecord, fault.UnsupportedVersion.
func (m *Machine) Restore(snapshot []byte) error {
	f := fields{rest: snapshot}
	if version := f.number(1); !f.short && version != snapshotVersion {
		return tooNew("a snapshot", version, snapshotVersion)
	}
	rows := map[string]Row{}
	for n := f.varint(); n > 0; n-- {
		key := f.bytes(f.varint())
		r, err := decodeRow(key, f.bytes(f.varint()))
		if err != nil {
			return err
		}
		if _, twice := rows[r.ID]; twice || r.State == Dead {
			return corrupt("a snapshot")
		}
		rows[r.ID] = r
	}
	if !f.whole() {
		return corrupt("a snapshot")
	}
	m.rows = rows
	return nil
}

func (m *Machine) list() []Row {
	return slices.SortedFunc(maps.Values(m.rows), func(a, b Row) int { return strings.Compare(a.ID, b.ID) })
}

func (m *Machine) ids(wanted func(Row) bool) (ids []string) {
	for id, r := range m.rows {
		if wanted(r) {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

func (m *Machine) count() Counted {
	c := Counted{IDs: len(m.rows), OldestMs: -1}
	for _, r := range m.rows {
		if !r.State.Open() {
			continue
		}
		c.Open++
		if c.Open == 1 || r.StartMs < c.OldestMs {
			c.OldestMs = r.StartMs
		}
	}
	return c
}

// eachRow decodes the batches of a payload, of which log compaction may have left empty ones.
func eachRow(payload []byte, take func(Row)) error {
	for len(payload) > 0 {
		batch, rest, err := record.Next(payload)
		if err != nil {
			return err
		}
		for rec, err := range batch.Records(maxBatchBytes) {
			if err != nil {
				return err
			}
			r, err := decodeRow(rec.Key, rec.Value)
			if err != nil {
				return err
			}
			take(r)
		}
		payload = rest
	}
	return nil
}
