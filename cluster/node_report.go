package cluster

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"runtime"
	"runtime/debug"
	"strings"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/gateway/http/api"
	"github.com/millstream-io/millstream/cluster/internal/memory"
	"github.com/millstream-io/millstream/cluster/observe/fanout"
	"github.com/millstream-io/millstream/cluster/observe/usage"
	"github.com/millstream-io/millstream/proto/record"
)

// Program describes the program that runs a node. It is only shown, in the console and under /api/v1/nodes.
type Program struct {
	// Version is the program's version. Empty means that of the Millstream module in its build.
	Version string

	// Settings are listed with those of Config, to users with describe-configs on the cluster. Credentials and queries of URLs are
	// removed; leave all other secrets out.
	Settings map[string]string
}

const (
	nodeReport = "node"
	modulePath = "github.com/millstream-io/millstream"
)

// offerNodeReport serves this node's version, resource usage and settings to all nodes.
func offerNodeReport(reports *fanout.Registry, c Config, shares func() memory.Report) {
	version, settings, started := cmp.Or(c.Program.Version, moduleVersion()), shownSettings(c), c.Now()
	reports.Offer(nodeReport, func(context.Context, []byte) ([]byte, error) {
		used := usage.Read()
		return json.Marshal(api.NodeReport{Settings: settings, Memory: new(shares()), Process: api.NodeProcess{
			Version: version, Platform: fmt.Sprintf("%s %s/%s", runtime.Version(), runtime.GOOS, runtime.GOARCH), StartedMs: started.UnixMilli(),
			Cores: used.Cores, CPUMs: used.CPU.Milliseconds(), MemoryBytes: used.ResidentBytes, HeapBytes: used.HeapBytes,
		}})
	})
}

func moduleVersion() string {
	if build, ok := debug.ReadBuildInfo(); ok {
		for _, module := range append(build.Deps, &build.Main) {
			if version, tagged := strings.CutPrefix(module.Version, "v"); tagged && module.Path == modulePath && module.Replace == nil {
				return version
			}
		}
	}
	return "development"
}

func (m *Member) adminRoutes() api.Admin {
	return api.Admin{
		Nodes: func(ctx context.Context, nodes []record.MemberID) []fanout.Response {
			return m.fanout.Ask(ctx, nodes, nodeReport, nil)
		},
		Volume:  m.volume,
		Hanging: func(ctx context.Context) ([]client.OpenTransaction, error) { return m.client.HangingTransactions(ctx) },
	}
}
