package remote

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"testing"

	"google.golang.org/grpc"

	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
	"github.com/millstream-io/millstream/proto/api/wire"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/query"
)

// echoRows answers GetRow with the key, and GetRows as it is told.
type echoRows struct {
	apiv1.UnimplementedAppsServer
	apiv1.UnimplementedRowsServer
	many func(apiv1.Rows_GetRowsServer) error
}

func (echoRows) GetRow(_ context.Context, r *apiv1.GetRowRequest) (*apiv1.GetRowResponse, error) {
	return &apiv1.GetRowResponse{Found: true, Value: r.Row}, nil
}

func (e echoRows) GetRows(_ *apiv1.GetRowsRequest, out apiv1.Rows_GetRowsServer) error {
	return e.many(out)
}

// busyWith is a transport all of whose slots are taken. Without many its node does not know the service Rows.
func busyWith(t *testing.T, many func(apiv1.Rows_GetRowsServer) error) *transport {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := grpc.NewServer()
	if apiv1.RegisterAppsServer(s, echoRows{}); many != nil {
		apiv1.RegisterRowsServer(s, echoRows{many: many})
	}
	go func() { _ = s.Serve(l) }() // until Stop
	t.Cleanup(s.Stop)
	tr, err := open(l.Addr().String(), options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = tr.Close() })
	for range rowSlots {
		tr.rows.slots <- struct{}{}
	}
	return tr
}

// Goal: every question is answered where they cannot travel together. Method: a node of the release; and one that has an older
// node behind it, answers one key twice, one that nobody asked for, and the others not at all.
func TestRowsAreAskedAlone(t *testing.T) {
	old := &apiv1.RowAnswer{Error: wire.ErrorOf(fault.New(fault.UnsupportedVersion, "not known here"))}
	for _, many := range []func(apiv1.Rows_GetRowsServer) error{nil, func(out apiv1.Rows_GetRowsServer) error {
		return out.Send(&apiv1.GetRowsResponse{Answers: []*apiv1.RowAnswer{old, old, {Index: 1 << 31}}})
	}} {
		tr := busyWith(t, many)
		var askers sync.WaitGroup
		for n := range 50 {
			askers.Go(func() {
				if got, err := tr.QueryRow(t.Context(), query.Get{Row: fmt.Append(nil, n)}); string(got.Value) != fmt.Sprint(n) {
					t.Errorf("key %d: %+v, %v", n, got, err)
				}
			})
		}
		askers.Wait()
	}
}

// Goal: an asker may give up, and a call that nobody waits for ends. Method: a node that answers nothing.
func TestRowsAreGivenUp(t *testing.T) {
	ctx, giveUp := context.WithCancel(t.Context())
	ended := make(chan struct{})
	tr := busyWith(t, func(out apiv1.Rows_GetRowsServer) error {
		giveUp()
		<-out.Context().Done()
		close(ended)
		return nil
	})
	if _, err := tr.QueryRow(ctx, query.Get{}); !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
	<-ended
}
