//go:build node || integration

package restproxy_test

import (
	"fmt"
	"net"
	"slices"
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

// Goal: an instance that is parked during a rebalance commits nothing unconfirmed, and causes no duplicates. Method: it takes records of
// both partitions, and pauses in fake time while another joins; then both read on.
func TestParkingKeepsTheRevocation(t *testing.T) {
	inBubble(t, func(w world, _ string, _ func(string) net.Conn) {
		w.topic("u", 2)
		w.write("u", 0, "0")
		w.write("u", 1, "1")
		slow, other := w.instance("h", "slow", "json", ""), w.instance("h", "other", "json", "")
		w.want("POST "+slow+"/subscription", `{"topics":["u"]}`, 204)
		w.want("POST "+other+"/subscription", `{"topics":["u"]}`, 204)
		w.poll(slow, "")
		w.poll(slow, "")
		w.write("u", 0, "2")
		w.write("u", 1, "3")
		<-time.After(time.Second)
		if got := w.poll(slow, ""); len(got) != 2 {
			w.t.Fatalf("the last response has %v", got)
		}
		prefetched := `"` + strings.Repeat("x", 50_000) + `"`
		w.write("u", 0, prefetched)
		w.write("u", 1, prefetched)
		got := w.poll(other, "timeout=40000")
		w.committed("h", 1, 1)
		for range 10 {
			got = slices.Concat(got, w.poll(slow, ""), w.poll(other, ""))
		}
		if !slices.Equal(got, []string{prefetched, prefetched}) {
			w.t.Errorf("they have read %.5q", got)
		}
	})
}
