package task

// A database may write rows later than it takes them, if their changelogs can bring them back. After a crash, its mark is then that of a
// checkpoint, and some rows are newer. A replay makes them right, unless the changelog has lost records since. So the mark also says how
// far any row may be: as the position of an input with the changelog's name.

import (
	"slices"

	"google.golang.org/protobuf/proto"

	diskv1 "github.com/millstream-io/millstream/proto/disk/v1"
	"github.com/millstream-io/millstream/state"
)

// aheadMarkVersion is the version of such a mark. Release 0.3.0 does not know it, and so restores the rows from their changelogs.
const aheadMarkVersion = 2

// behindWriter is such a database. It appends ahead to the mark of its checkpoint, which merges the two Protobuf messages.
type behindWriter interface {
	ApplyBehind(rows []state.StateRow, mark, ahead []byte) error
}

// applyLogged writes rows that their changelogs have, if they have any, to the database on disk.
func (c *Core) applyLogged(rows []state.StateRow, mark []byte) error {
	db, ok := c.stores.disk.(behindWriter)
	if !ok || !c.changelogsHaveAll() {
		return c.stores.disk.Apply(rows, mark)
	}
	m := diskv1.TaskMark{Version: aheadMarkVersion}
	for _, l := range c.changelogs {
		if l != nil && !l.rows.plan.InMemory {
			m.Inputs = append(m.Inputs, l.furthest())
		}
	}
	ahead, err := proto.Marshal(&m)
	must(err == nil, "encode the changelog offsets of task %s: %v", c.cfg.ID, err)
	return db.ApplyBehind(rows, mark, ahead)
}

// changelogsHaveAll reports whether a wiped database would get all its rows back, now and later.
func (c *Core) changelogsHaveAll() bool {
	areWhole := c.changelogs.every(func(l *changelog) bool { return l.start == 0 })
	return areWhole && !c.cfg.common.ChangelogsExpire && !slices.ContainsFunc(c.stores.all, (*storeRows).onDiskAlone)
}

// noteLostReplays finds the changelogs that no longer reach back to the mark. It precedes a wipe.
func (ls changelogs) noteLostReplays(m mark) {
	for i, l := range ls {
		if l != nil && !l.rows.plan.InMemory {
			l.lostRows = m.changelogs[i] < l.start
		}
	}
}

func (l *changelog) furthest() *diskv1.TaskPosition {
	return &diskv1.TaskPosition{Topic: l.topic(), Next: int64(max(l.next, l.ahead))}
}
