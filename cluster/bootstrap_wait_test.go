//go:build node || integration

package cluster

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/actors/link/mem"
	"github.com/millstream-io/millstream/cluster/internal/membership"
)

// Goal: a bootstrapping node whose peers have responded but never start does not serve alone, and reports which nodes it waits
// for. Method: a start that has discovered three nodes, in fake time.
func TestFounderWaitsForTheOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		m, err := Start(ctx, Config{
			DataDir: t.TempDir(), AdvertisedLink: "a:7080", Join: []string{"a:7080", "b:7080", "c:7080"},
			network: network{open: mem.New(1).Open, settle: func(_ context.Context, o membership.Options) (membership.Standing, error) {
				err := o.Directory.Found()
				return membership.Standing{Identity: o.Directory.Identity(), Met: 3}, err
			}},
		})
		if err == nil {
			t.Fatal("it is ready alone", m.Close())
		}
		if !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), "b:7080") {
			t.Error(err)
		}
	})
}
