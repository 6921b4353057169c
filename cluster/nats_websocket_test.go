//go:build node || integration

package cluster_test

import (
	"net"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/clustertest"
)

// Goal: a WebSocket client reaches the subscribers of other nodes, also from a node without a TCP listener, and is told no TCP address.
// Method: three nodes with WebSockets, the last without TCP.
func TestWebSocketsInACluster(t *testing.T) {
	configs := clustertest.Founders(t, cluster.Config{NATS: "127.0.0.1:0", NATSWebSocket: "127.0.0.1:0"}, 3)
	configs[2].NATS = ""
	nodes := clustertest.StartEach(t, configs...)
	connect := func(url string) *nats.Conn {
		conn, err := nats.Connect(url, nats.Timeout(time.Minute), nats.NoReconnect())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(conn.Close)
		return conn
	}
	early, tcp := connect("ws://"+nodes[0].NATSWebSocketAddr()), connect(nodes[0].NATSAddr())
	clustertest.Await(t, "the TCP client knows the second node", func() bool { return len(tcp.DiscoveredServers()) == 1 })
	if _, err := tcp.Subscribe("echo", func(m *nats.Msg) { _ = m.Respond(m.Data) }); err != nil { // a lost reply fails the request
		t.Fatal(err)
	}
	for _, web := range []*nats.Conn{early, connect("ws://" + nodes[1].NATSWebSocketAddr()), connect("ws://" + nodes[2].NATSWebSocketAddr())} {
		clustertest.Eventually(t, func() error {
			_, err := web.Request("echo", nil, time.Minute)
			return err
		})
		if told := web.DiscoveredServers(); len(told) > 0 {
			t.Errorf("%s tells of %v", web.ConnectedUrl(), told)
		}
	}
}

// Goal: a configuration that would let any web page in is refused, as is one that can never match. Method: a table.
func TestWebSocketConfig(t *testing.T) {
	all, password := []string{"*"}, cluster.Security{AdminPassword: "a long enough password"}
	certificates := password
	certificates.NATSTLS = cluster.TLS{Cert: "a.pem", Key: "a.pem", ClientCA: "ca.pem"}
	for _, c := range []struct {
		config cluster.Config
		want   string
	}{
		{cluster.Config{NATSWebSocket: "0.0.0.0:9222"}, "no TLS and no login"},
		{cluster.Config{NATSWebSocket: "127.0.0.1:0", Security: cluster.Security{NATSTLS: cluster.TLS{ClientCA: "ca.pem"}}}, "over TLS only"},
		{cluster.Config{NATSWebSocketOrigins: []string{"app.example"}}, "scheme://host"},
		{cluster.Config{NATSWebSocketOrigins: all}, "any web page"},
		{cluster.Config{NATSWebSocketOrigins: all, Security: certificates}, "any web page"},
		{cluster.Config{NATSWebSocketOrigins: all, Security: password}, ""},
		{cluster.Config{NATSWebSocketOrigins: all, Insecure: true}, ""},
	} {
		if err := c.config.Validate(); (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("got %v, want %q", err, c.want)
		}
	}
}

// Goal: a node serves the listener that its program supplies, and closes it. Method: connect, stop the node, and accept.
func TestSuppliedWebSocketListener(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	node := clustertest.Start(t, cluster.Config{NATSWebSocketListener: l})
	conn, err := nats.Connect("ws://"+l.Addr().String(), nats.Timeout(time.Minute), nats.NoReconnect())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if err := node.Close(); err != nil || l.Close() == nil {
		t.Errorf("the listener is still open after Close has returned %v", err)
	}
}
