//go:build node || integration

package restproxy_test

import (
	"fmt"
	"net"
	"strings"
	"testing"
	"time"
)

// Goal: an instance that stops polling gives up its prefetched records, and then continues without a gap or a duplicate. Method: a member
// and an instance with an assignment each take one record of many, and pause in fake time. After the next poll the topic is trimmed, so
// the offsets show whether a poll has fetched anew; a poll without a pause is the control.
func TestIdleInstancesHoldNothing(t *testing.T) {
	inBubble(t, func(w world, _ string, _ func(string) net.Conn) {
		var values []string
		for i := range 10 {
			values = append(values, fmt.Sprintf(`"%d%s"`, i, strings.Repeat("x", 10_000)))
		}
		for name, start := range map[string][2]string{
			"member": {"subscription", `{"topics":["member"]}`}, "assigned": {"assignments", `{"partitions":[{"topic":"assigned","partition":0}]}`},
		} {
			w.topic(name, 1)
			w.write(name, 0, values...)
			in := w.instance(name, name, "json", "")
			w.want("POST "+in+"/"+start[0], start[1], 204)
			w.want("GET "+in+"/records?max_bytes=1", "", 200, `"offset":0`)
			<-time.After(time.Minute)
			w.want("GET "+in+"/records?max_bytes=1", "", 200, `"offset":1`)
			if first, err := w.Client().DeleteRecords(within(w.t), name, 0, 5); first != 5 {
				w.t.Fatal(first, err)
			}
			w.want("GET "+in+"/records?max_bytes=1", "", 200, `"offset":2`)
			<-time.After(time.Minute)
			w.reads(in, values[5:]...)
		}
	})
}
