//go:build node || integration

package stored

import (
	"context"
	"path/filepath"
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/client"
)

// Goal: a stored job is still listed with its input, not as running, and can be removed. Method: a record in its input is its lag.
func TestStoredJob(t *testing.T) {
	archives, _ := filepath.Glob("testdata/*-jobs.tar.zst")
	if len(archives) == 0 {
		t.Fatal("there is no archive")
	}
	for _, archive := range archives {
		dir := filepath.Join(t.TempDir(), "data")
		if _, err := Unpack(archive, dir); err != nil {
			t.Fatal(err)
		}
		open(t, dir, func(ctx context.Context, m *cluster.Member) {
			jobIsListed(t, ctx, m)
		})
	}
}

func jobIsListed(t *testing.T, ctx context.Context, m *cluster.Member) {
	if _, err := m.Client().Produce(ctx, client.Record{Topic: "nightly.in", Value: []byte("v")}); err != nil {
		t.Fatal(err)
	}
	if d, err := m.DescribeApp(ctx, "nightly", false); err != nil || d.Job == nil || d.State == app.Running || d.LagRecords != 1 {
		t.Errorf("the job is %+v (%v)", d, err)
	}
	if err := m.Client().ForgetJob(ctx, "nightly"); err != nil {
		t.Error(err)
	}
}
