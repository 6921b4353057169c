package health

import (
	"fmt"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/record"
)

// Goal: a hold that does not cover an older node is not called a hold of this upgrade. Method: node 1 judges a hold at its own build.
func TestHoldAtOwnBuild(t *testing.T) {
	for want, behind := range map[string][]record.MemberID{"is not held": {2}, "the next one is held": nil, "when no node needs": {1}} {
		o := well(3)
		o.Upgrade = broker.Upgrade{HeldAt: "its build", ForNext: true, Behind: behind}
		if got := fmt.Sprint(Judge(o)); !strings.Contains(got, want) {
			t.Errorf("with the nodes %v behind, %q is not in %s", behind, want, got)
		}
	}
}
