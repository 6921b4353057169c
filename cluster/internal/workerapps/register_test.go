package workerapps

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/internal/taskroom"
	"github.com/millstream-io/millstream/cluster/security/audit"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/proto/fault"
)

// emptyCluster has no topics and no applications.
type emptyCluster struct{ broker.Inner }

func (emptyCluster) Table() *placement.Table { return &placement.Table{} }

func (emptyCluster) DrawApp(caller.Who, string, string) (string, error) { return "", fault.UnknownApp }

// Goal: a worker's application is stored only if its tasks fit into the node's memory. Method: registrations with room for 16 tasks.
func TestTasksFitIntoMemory(t *testing.T) {
	for _, c := range []struct {
		partitions int
		shortage   error
		want       fault.Code
	}{
		{2, nil, fault.None},
		{32, nil, fault.PolicyViolation},
		{2, fault.ThrottlingQuotaExceeded, fault.ThrottlingQuotaExceeded},
	} {
		stored := false
		s := &Service{defining: make(chan struct{}, 1)}
		s.revisions.Store(&map[string]*revision{})
		s.ports = Ports{
			Cluster: emptyCluster{}, Audit: func(audit.Event) {}, Now: time.Now,
			OwnerOf: func(caller.Who) definition.Owner { return definition.Owner{} },
			Define:  func(context.Context, []definition.Change) error { stored = true; return nil },
			TaskRoom: taskroom.Room{
				Bytes: 20 << 20, DefaultPartitions: 1, Table: emptyCluster{}.Table, Apps: s.Graphs, Shortage: func() error { return c.shortage },
			},
		}
		r := registration(t, fmt.Sprintf(`types {name: "t" partitions: %d}`, c.partitions))
		types, err := parseRegistration(r)
		if err != nil {
			t.Fatal(err)
		}
		p, err := compile(&application{name: r.App}, types)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := s.define(t.Context(), serviceCaller, r, types, p); fault.CodeOf(err) != c.want || stored != (err == nil) {
			t.Errorf("%d partitions, shortage %v: %v, stored %t", c.partitions, c.shortage, err, stored)
		}
	}
}
