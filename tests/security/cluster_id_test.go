//go:build node || integration

package security

import (
	"bufio"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
)

// Goal: the id of the cluster, which keys the salts of users who do not exist, is not told before authentication. Method: read
// the greeting of the NATS listener, the only one that speaks first, at a node that others may join.
func TestGreetingKeepsTheClusterID(t *testing.T) {
	t.Parallel()
	w := newWorld(t, func(c *cluster.Config) { c.Link = "127.0.0.1:0" })
	c, err := net.Dial("tcp", w.NATSAddr())
	check(t, err)
	defer func() { _ = c.Close() }()
	check(t, c.SetDeadline(time.Now().Add(patience)))
	greeting, err := bufio.NewReader(c).ReadString('\n')
	check(t, err)
	if !strings.Contains(greeting, `"auth_required":true`) || strings.Contains(greeting, w.ClusterID()) {
		t.Errorf("cluster %s greets with %s", w.ClusterID(), greeting)
	}
}
