package grpc

import (
	"context"
	"iter"
	"slices"
	"strings"
	"testing"
	"time"

	rpc "google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/broker"
	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/query"
)

// oneApp is a port whose applications answer everything. It notes the last scan, and tells who asked.
type oneApp struct {
	*heldPort
	scan chan query.Scan
	met  func(broker.Who) // nil: nobody is told
}

func (a oneApp) meet(who broker.Who) {
	if a.met != nil {
		a.met(who)
	}
}

func (a oneApp) ListApps(who broker.Who) []app.Listing {
	a.meet(who)
	return []app.Listing{{Name: "shop"}}
}

func (a oneApp) DescribeApp(_ context.Context, who broker.Who, _ string, _ bool) (app.Description, error) {
	a.meet(who)
	return app.Description{Tasks: []app.TaskDetail{{Inputs: make([]app.Input, 1)}}}, nil
}

func (a oneApp) DrawApp(who broker.Who, _, _ string) (string, error) {
	a.meet(who)
	return "drawn", nil
}

func (a oneApp) PauseApp(_ context.Context, who broker.Who, _ string, _ bool) error {
	a.meet(who)
	return nil
}

func (a oneApp) ResetApp(_ context.Context, who broker.Who, _ string, _ bool) (app.Reset, error) {
	a.meet(who)
	return app.Reset{}, fault.New(fault.NonEmptyGroup, "it runs").WithHint("stop it")
}

func (a oneApp) SkipRecord(
	_ context.Context, who broker.Who, _, _ string, _ record.Partition, at record.Offset, _ bool,
) (app.Skip, error) {
	a.meet(who)
	return app.Skip{From: at, To: at + 1}, nil
}

func (a oneApp) QueryRow(_ context.Context, who broker.Who, _ query.Get) (query.Got, error) {
	a.meet(who)
	return query.Got{Found: true}, nil
}

func (a oneApp) QueryRows(_ context.Context, who broker.Who, gets []query.Get) iter.Seq[[]query.Answer] {
	a.meet(who)
	return slices.Chunk(make([]query.Answer, len(gets)), 10)
}

func (a oneApp) QueryPage(_ context.Context, who broker.Who, s query.Scan) (query.Page, error) {
	a.meet(who)
	select {
	case a.scan <- s:
	default:
	}
	return query.Page{
		Rows: []query.Row{{Partition: 1, Key: []byte("k")}}, More: true, Window: time.Hour,
		Next: query.Cursor{Partition: 1, After: []byte{}},
	}, nil
}

// Goal: a scan keeps what is absent apart from what is empty, in both directions, and gives its budget back also where
// it asks for more than there is; refusals keep code and hint. Method: calls against a port that answers everything.
func TestApps(t *testing.T) {
	a := oneApp{heldPort: newHeldPort(), scan: make(chan query.Scan, 1)}
	s := serve(t, a, Options{})
	c := apiv1.NewAppsClient(s.conn)
	zero := int32(0)
	got, err := c.ScanRows(s.ctx, &apiv1.ScanRowsRequest{
		Target: &apiv1.StoreTarget{App: "shop", Window: true}, Of: []byte{}, Partition: &zero, MaxBytes: 1 << 31,
		From: &apiv1.ScanCursor{Partition: 2, After: []byte{}},
	})
	if err != nil || got.Next.After == nil || got.WindowMs != 3_600_000 || len(got.Rows) != 1 {
		t.Fatalf("%v, %v", got, err)
	}
	scan := <-a.scan
	if scan.Lo != nil || scan.Hi != nil || scan.Of == nil || scan.From.After == nil || scan.From.Partition != 2 ||
		scan.Partition != 0 || scan.Kind != plan.StoreWindow || scan.MaxBytes != query.MaxPageBytes {
		t.Errorf("asked for %+v", scan)
	}
	if _, err := c.ScanRows(s.ctx, &apiv1.ScanRowsRequest{}); err != nil {
		t.Error(err)
	}
	if scan = <-a.scan; scan.Partition != query.AnyPartition || scan.From.After != nil || scan.Of != nil {
		t.Errorf("asked for %+v", scan)
	}
	if _, err := c.ResetApp(s.ctx, &apiv1.ResetAppRequest{}); status.Code(err) != codes.FailedPrecondition {
		t.Errorf("reset: %v", err)
	}
}

// Goal: whoever stands before the applications learns who asks, whatever is asked. Method: every call of the service by a
// client with a name, against a port that tells who came.
func TestAppsKnowWhoAsks(t *testing.T) {
	met := make(chan broker.Who, 1)
	a := oneApp{heldPort: newHeldPort(), met: func(who broker.Who) { met <- who }}
	s := serve(t, a, Options{})
	ctx := metadata.AppendToOutgoingContext(s.ctx, "client-id", "auditor")
	c := apiv1.NewAppsClient(s.conn)
	for what, call := range map[string]func() error{
		"list":     func() error { _, err := c.ListApps(ctx, &apiv1.ListAppsRequest{}); return err },
		"describe": func() error { _, err := c.DescribeApp(ctx, &apiv1.DescribeAppRequest{}); return err },
		"draw":     func() error { _, err := c.DrawApp(ctx, &apiv1.DrawAppRequest{}); return err },
		"pause":    func() error { _, err := c.PauseApp(ctx, &apiv1.PauseAppRequest{}); return err },
		"reset":    func() error { _, err := c.ResetApp(ctx, &apiv1.ResetAppRequest{}); return err },
		"skip":     func() error { _, err := c.SkipRecord(ctx, &apiv1.SkipRecordRequest{}); return err },
		"row":      func() error { _, err := c.GetRow(ctx, &apiv1.GetRowRequest{}); return err },
		"rows":     func() error { return getRows(ctx, s.conn, "shop", 1) },
		"page":     func() error { _, err := c.ScanRows(ctx, &apiv1.ScanRowsRequest{}); return err },
	} {
		err := call()
		select {
		case who := <-met:
			if who.ClientID != "auditor" || who.Remote == "" {
				t.Errorf("%s: asked by %+v", what, who)
			}
		default:
			t.Errorf("%s: nobody asked, %v", what, err)
		}
	}
}

// getRows asks for so many rows, and reads the first answers.
func getRows(ctx context.Context, conn rpc.ClientConnInterface, app string, keys int) error {
	stream, err := apiv1.NewRowsClient(conn).GetRows(ctx, &apiv1.GetRowsRequest{
		Target: &apiv1.StoreTarget{App: app}, Keys: slices.Repeat([]*apiv1.RowKey{{}}, keys),
	})
	if err == nil {
		_, err = stream.Recv()
	}
	return err
}

// Goal: one request makes a bounded amount of work. Method: as many keys as are taken, one more, and a name that nothing has.
func TestRowsLimits(t *testing.T) {
	s := serve(t, oneApp{heldPort: newHeldPort()}, Options{})
	if err := getRows(s.ctx, s.conn, "shop", query.MaxGets); err != nil {
		t.Error(err)
	}
	for name, keys := range map[string]int{"shop": query.MaxGets + 1, strings.Repeat("x", maxTargetBytes): 1} {
		if err := getRows(s.ctx, s.conn, name, keys); status.Code(err) != codes.InvalidArgument {
			t.Errorf("%d keys: %v", keys, err)
		}
	}
}
