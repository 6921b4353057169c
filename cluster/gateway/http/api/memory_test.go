//go:build node || integration

package api_test

import (
	"testing"

	"github.com/millstream-io/millstream/cluster"
)

// Goal: a node divides the memory that it is given, keeps a setting, and says if that is too much. Method: the reports of two nodes.
func TestNodeMemory(t *testing.T) {
	t.Parallel()
	d := open(t, cluster.Config{MemoryBytes: 384 << 20})
	d.want(200, `"limit_bytes":402653184,"overcommitted":false`, "GET nodes/self/memory", "")
	d.want(200, `"name":"requests","limit_bytes":50331648`, "GET nodes/self/memory", "")
	d = open(t, cluster.Config{MemoryBytes: 384 << 20, StateBytes: 300 << 20})
	d.want(200, `"overcommitted":true`, "GET nodes/self/memory", "")
	d.want(200, `"name":"state","limit_bytes":314572800`, "GET nodes/self/memory", "")
}
