//go:build integration

package foreign

import (
	"fmt"
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/clustertest"
)

// Goal: a Python client of Confluent's REST proxy, unmodified, produces and consumes, and its group continues where it was.
// Method: a script; it says what it got.
func TestRESTProxyClient(t *testing.T) {
	run := python("python", "rest_proxy.py")(t, nil)
	m := clustertest.Start(t, cluster.Config{DataDir: t.TempDir(), HTTP: "127.0.0.1:0", AutoCreateTopics: true})
	c := play(t, "rest_proxy.py", run("http://"+m.HTTPAddr()), nil)
	c.end()
	if got, want := fmt.Sprint(c.facts("got")), "[a=1 b=zwö c=3]"; got != want {
		t.Errorf("got %s, want %s\n%s", got, want, c.log())
	}
}
