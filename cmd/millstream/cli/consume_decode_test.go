//go:build node || integration

package cli

import (
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/state/schema/languages"
)

// Goal: --decode prints decimals and windows, warns of what it cannot read, and commits nothing without its registry.
// Method: an Avro record with a windowed key and a referenced schema, and a record of an unknown schema.
func TestConsumeDecode(t *testing.T) {
	m := clustertest.Start(t, cluster.Config{
		DataDir: t.TempDir(), HTTP: "127.0.0.1:0", GRPC: "127.0.0.1:0", Schemas: languages.All(),
	})
	env := []string{grpcDoor.variable + "=" + m.GRPCAddr(), httpDoor.variable + "=" + m.HTTPAddr()}
	do := func(stdin string, args ...string) outcome {
		t.Helper()
		return commandLine(t, stdin, env, args...).must(t, 0)
	}
	do(`{"type":"fixed","name":"Price","size":2,"logicalType":"decimal","precision":4,"scale":2}`, "schema", "register", "price", "-")
	do(orderSchema(`,{"name":"price","type":["null","Price"]}`), "schema", "register", "t-value", "-", "--ref", "Price=price:1")
	do("", "topic", "create", "t", "--partitions", "1")
	do(`{"key":{"base64":"YW5uAAABnBPsngA="},"value":{"base64":"AAAAAAJUAgDI"},"timestamp":1769860800000}
		{"value":{"base64":"AAAAAAlU"}}`, "produce", "t", "--input", "json")

	inGroup := []string{"consume", "t", "--decode", "-g", "readers", "-n", "2", "-f", `%k|%v\n`}
	if o := commandLine(t, "", env[:1], inGroup...).must(t, exitUsage); o.stdout != "" || !strings.Contains(o.stderr, "--"+httpDoor.flag) {
		t.Errorf("without a registry: %+v", o)
	}
	o := do("", inGroup...)
	if o.stdout != "ann @ 2026-01-31T12:00:00Z|{\"id\":42,\"price\":2.00}\n|000000000954\n" || !strings.Contains(o.stderr, "no schema 9") {
		t.Errorf("as text: %+v", o)
	}
	line := do("", "consume", "t", "--decode", "-n", "1", "--output", "json").stdout
	const want = `"key":"ann","value":{"id":42,"price":2.00},"headers":[],"key_format":"text","value_format":"avro",` +
		`"window":{"start":"2026-01-31T12:00:00Z"}}`
	if !strings.Contains(line, want) {
		t.Errorf("as JSON: %s", line)
	}
	if _, err := readJSON([]byte(line)); err == nil {
		t.Error("produce takes a decoded record for the original")
	}
}
