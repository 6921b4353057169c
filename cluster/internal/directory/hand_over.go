package directory

import (
	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/partition/placement"
)

// HandOver asks the selected local leaders to transfer leadership to a healthy in-sync replica. It returns how many it has asked.
func (d *Directory) HandOver(t *placement.Table, nodes placement.Nodes, reason string, which func(*Replica) bool) (asked int) {
	for _, p := range d.here.Load().byID {
		v, ref := p.view.Load(), p.ref.Load()
		if v == nil || !v.Leader || ref == nil || !which(p) {
			continue
		}
		if to, ok := nodes.Successor(t, p.tp, d.c.Self, v.InSync); ok {
			ref.Tell(partition.TransferLeader{To: to, Reason: reason})
			asked++
		}
	}
	return asked
}
