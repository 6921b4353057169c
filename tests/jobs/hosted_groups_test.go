//go:build integration

package jobs

import (
	"cmp"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"testing"

	"github.com/millstream-io/millstream/cluster/observe/live"
	"github.com/millstream-io/millstream/tests/kafkaserver"
)

// Goal: the groups of a running query and a running sink are stable, and show which node reads each partition; they are empty again
// when their owner stops. Method: three nodes; franz-go's admin client, the command line, the live feed and kafka-consumer-groups.
func TestApplicationGroupsHaveMembers(t *testing.T) {
	takesLong(t)
	target := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	t.Cleanup(target.Close)
	f := newFleet(t)
	node := f.nodes.Servers[0].HTTP()
	for n := range fleetKeys {
		f.write(customer(n), `{"n":1}`)
	}
	ok(t, contains(request(f.ctx, "POST", node+"/ksql", `{"ksql":"CREATE STREAM s (n INT) WITH (KAFKA_TOPIC='shop.in', `+
		`VALUE_FORMAT='JSON'); CREATE STREAM copied AS SELECT n FROM s;","streamsProperties":{"auto.offset.reset":"earliest"}}`), "200 OK"))
	ok(t, contains(request(f.ctx, "PUT", node+"/connectors/out/config",
		fmt.Sprintf(`{"connector.class":"http-sink","topics":"shop.in","tasks.max":"3","url":%q}`, target.URL)), "201"))
	const query, sink = "sql-copied-1", "connect-out"
	for _, name := range []string{query, sink} {
		eventually(t, func() error {
			described, err := f.admin.DescribeGroups(f.ctx, name)
			listed, _ := f.admin.ListGroups(f.ctx, "Stable")
			g := described[name]
			return cmp.Or(err, unless(g.State == "Stable" && len(g.Members) == 3 && len(g.AssignedPartitions()["shop.in"]) == fleetTasks &&
				listed[name].ProtocolType == "consumer", "%+v in %+v", g, listed))
		})
		says(t, f.nodes.GRPC[1], "group describe "+name, "Stable", "node-")
		f.awaitLive(2, func(s live.State) bool { return s.Groups[name].State == "Stable" && s.Groups[name].Members == 3 })
	}
	says(t, f.nodes.GRPC[0], "group reset "+sink+" --to-start --execute")
	ok(t, contains(request(f.ctx, "PUT", node+"/connectors/out/pause", ""), "202"))
	says(t, f.nodes.GRPC[1], "group describe "+sink, "Empty")

	t.Run("kafka-consumer-groups", func(t *testing.T) {
		jars, err := kafkaserver.Jars("tools", "4.4.0")
		kafkaserver.Require(t, err)
		out, err := exec.CommandContext(f.ctx, "java", "-cp", jars, "org.apache.kafka.tools.consumer.group.ConsumerGroupCommand",
			"--bootstrap-server", f.address, "--describe", "--group", query, "--timeout", "60000").CombinedOutput()
		ok(t, err, contains(string(out), "shop.in", "node-", "/127.0.0.1"))
	})
}
