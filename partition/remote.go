package partition

import (
	"slices"
	"time"

	"github.com/millstream-io/millstream/partition/tiered"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// A tiered log has two starts. Tail.LogStart is the local one, with all invariants of trim.go. The list of remote segments covers
// the offsets from the earliest readable one to at least there. Package offload plans the changes of that list.

// ChangeRemote asks the leader of Epoch to commit a change of the remote segments. The reply comes when the entry is applied; the
// revision of the view's list shows whether it took effect. Error: fault.InvalidRequest for a malformed change, or a log with a Machine.
type ChangeRemote struct {
	Req      ReqID
	Epoch    record.Epoch
	Change   tiered.Change
	Deadline time.Time
}

func (ChangeRemote) input() {}

// PendingErasures is the question of a Query for the records that this replica has yet to erase from its files. The answer is an
// erasure.List. It needs no machine.
type PendingErasures struct{}

// RemoteRow returns the carried row of a log with remote segments. Its Tail.LogStart must be l.Local.
func RemoteRow(l *tiered.List) state.Row { return state.Row{Kind: RowRemote, Value: l.Append(nil)} }

// RemoteOf returns the list that the rows of a log carry, or nil. Error: fault.CorruptRecord.
func RemoteOf(rows []state.Row) (*tiered.List, error) {
	if at := slices.IndexFunc(rows, func(r state.Row) bool { return r.Kind == RowRemote }); at >= 0 {
		return tiered.DecodeList(rows[at].Value)
	}
	return nil, nil
}

func (r *Replica) onChangeRemote(in ChangeRemote) {
	p := pending{req: in.Req, acks: -1, epoch: in.Epoch, entry: state.EntryTrim, deadline: in.Deadline, remote: &in.Change}
	c, err := tiered.DecodeChange(in.Change.Append(nil)) // a committed entry that cannot be decoded would stop every replica
	switch n := len(c.Segments); {
	case r.cfg.Machine != nil:
		err = fault.New(fault.InvalidRequest, "%s is internal, and cannot be tiered", r.cfg.Name)
	case err != nil || r.ready && n > 0 && c.Segments[n-1].End > r.commitEnd:
		err = fault.New(fault.InvalidRequest, "the remote segments are no range of the committed offsets of %s", r.cfg.Name)
	}
	r.enqueue(p, err)
}

// remoteFrame encodes a change when it gets its place in the log. Only then is it known which trims precede it.
func (r *Replica) remoteFrame(c tiered.Change) []byte {
	if c.Kind == tiered.Enable {
		c.Offset = max(r.tail.LogStart, r.trim.proposed)
	}
	return c.Append(make([]byte, state.FrameRoom))
}

func changesRemote(e state.Entry) bool {
	return len(e.Payload()) > 0 && e.Payload()[0] == tiered.ChangeVersion
}

// commitRemote applies a committed change. Error: fault.CorruptRecord.
func (r *Replica) commitRemote(e state.Entry) error {
	c, err := tiered.DecodeChange(e.Payload())
	if err != nil {
		return err
	}
	if r.setRemote(r.remote.Apply(e.Index, record.Epoch(e.Term), c)); r.remote != nil {
		r.moveStart(r.remote.Local)
	}
	return nil
}

// setRemote replaces the list. Invariant: its row is in the same write as the commit index and the log start that go with it.
func (r *Replica) setRemote(l *tiered.List) {
	if l != r.remote {
		r.remote, r.viewStale, r.write.dirty = l, true, true
		r.write.row(RowRemote, l.Append(nil))
	}
}

// earliest is the first offset that clients can read.
func (r *Replica) earliest() record.Offset {
	if r.remote.Empty() {
		return r.tail.LogStart
	}
	return r.remote.Start
}
