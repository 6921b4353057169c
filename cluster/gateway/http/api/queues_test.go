//go:build node || integration

package api_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
)

// Goal: a queue's counts follow its workers, and each action reaches them. Method: the Go client works on three partitions.
func TestAdminQueues(t *testing.T) {
	t.Parallel()
	d := open(t, cluster.Config{})
	d.want(201, "", "POST topics", `{"name":"mails","partitions":3}`)
	d.want(200, "", "POST topics/mails/records", strings.Repeat(numbered(3, `{"value":"x","partition":%d}`), 2), lines)
	d.want(204, "", "POST queues", `{"topic":"mails","name":"late","start":"latest"}`)
	d.want(204, "", "POST queues", `{"topic":"mails","name":"send","settings":{"ack_wait_ms":600000,"dead_letter_topic":"dead"}}`)
	d.want(409, "", "POST queues", `{"topic":"mails","name":"send"}`)
	d.want(200, `"name":"late","state":"idle","backlog":0`, "GET queues", "")
	const path = "queues/mails/send"
	q := d.Client().Queue("mails", "send")
	take := func(n int) (all []*client.Taken) {
		for len(all) < n {
			some, err := q.Take(d.ctx, n-len(all))
			check(t, err)
			all = append(all, some...)
		}
		return all
	}
	d.want(200, `"state":"idle","backlog":6`, "GET "+path, "")
	taken := take(6)
	check(t, errors.Join(taken[0].Ack(d.ctx), taken[1].Reject(d.ctx, "no address"), taken[2].Later(d.ctx, 0)))
	take(1)
	d.until(`"state":"active","backlog":0,"delayed":0,"in_flight":4,"redelivered":1,"given_up":1`, "GET queues?contains=send")
	d.want(200, `"deliveries":2`, "GET "+path, "")

	d.want(204, "", "PATCH "+path, `{"settings":{"max_deliveries":7}}`)
	d.want(200, `"ack_wait_ms":600000,"backoff_ms":[],"max_deliveries":7,"dead_letter_topic":"dead"`, "GET "+path, "")
	d.want(400, "ack_wait_ms", "PATCH "+path, `{"settings":{"ack_wait_ms":9223372036854775807}}`)
	d.want(204, "", "POST "+path+"/pause", "")
	d.want(200, `"done":false`, "POST "+path+"/reset", `{"to":"earliest"}`)
	d.want(200, `"state":"paused","backlog":0`, "GET "+path, "")
	d.want(200, `"done":true`, "POST "+path+"/reset", `{"to":"earliest","execute":true}`)
	d.want(200, `"to":1}]`, "POST "+path+"/reset", `{"to":"+1","partitions":[2],"execute":true}`)
	d.want(200, `"state":"paused","backlog":5`, "GET "+path, "")
	if some, err := q.TryTake(d.ctx, 1); err != nil || len(some) > 0 {
		t.Errorf("a paused queue delivers %v, %v", some, err)
	}
	d.want(204, "", "POST "+path+"/resume", "")
	take(5)
	d.want(204, "", "DELETE "+path, "")
	d.want(404, "UNKNOWN_QUEUE", "GET "+path, "")
}
