package security

import (
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
)

// Goal: each error goes to the audit, and to the log once a minute, in bounded memory. Method: a clock of the test's.
func TestRefusalsInTheLog(t *testing.T) {
	t.Parallel()
	w := newWorld()
	refuse := func(times int, topic func(int) string) (lines int) {
		w.log.Reset()
		for i := range times {
			if w.port.Authorize(ann, write, topicNamed(topic(i))) == nil {
				t.Fatal("it is allowed")
			}
		}
		return strings.Count(w.log.String(), "\n")
	}
	orders := func(int) string { return "orders" }
	if n := refuse(3, orders); n != 1 || len(w.events) != 3 || !strings.Contains(w.log.String(), "acl allow ann write topic orders") {
		t.Errorf("%d events, and the log has %s", len(w.events), &w.log)
	}
	if w.now = w.now.Add(lineInterval - 1); refuse(1, orders) != 0 {
		t.Error("it is logged again within a minute")
	}
	if w.now = w.now.Add(1); refuse(2, orders) != 1 {
		t.Error("it is not logged again after a minute")
	}
	if n, kept := refuse(maxLines+10, strconv.Itoa), &w.port.(*Guard).logged; n != maxLines-1 || len(kept.has) != maxLines {
		t.Errorf("%d lines are logged, %d are kept", n, len(kept.has))
	}
	w.now, w.events = w.now.Add(lineInterval), nil
	if n := refuse(1, func(int) string { return strings.Repeat("x", 1<<15) }); n != 1 || w.log.Len()+len(textOf(w.events)) > 4000 {
		t.Errorf("a long name makes %d lines of %d bytes, and the event %+v", n, w.log.Len(), w.events)
	}
}

// Goal: the audit says what was changed, and has no credential. Method: changes that carry a marker wherever a secret can be.
func TestChangesInTheAudit(t *testing.T) {
	t.Parallel()
	w, marker := newWorld(), "hunter2"
	credential := access.Credential{Mechanism: access.ScramSHA256, Salt: []byte(marker), StoredKey: []byte(marker), ServerKey: []byte(marker)}
	member := setting("1", "ssl.key.password", marker)
	member[0].Type = broker.ResourceBroker
	w.ask(admin, "AlterUsers", one(access.UserChange{Name: "bob", Set: one(credential), Remove: one(access.ScramSHA512)}))
	w.ask(admin, "AlterConfigs", member, false)
	w.ask(admin, "AlterConfigs", setting("orders", config.KeyRetentionMs, "5"), false)
	w.ask(admin, "PurgeStream", atOrders, stream.Purge{Filter: marker})
	w.ask(admin, "DeleteTopics", one(broker.TopicRef{ID: ordersID}))
	w.ask(admin, "DeleteRules", one(access.Filter{}))
	w.ask(admin, "AlterQuotas", one(access.QuotaChange{
		Entity: access.Entity{User: access.Party{Name: "bob"}, ClientID: access.Party{Default: true}},
		Set:    map[string]float64{access.ProduceBytes: 1e6}, Remove: one(access.FetchBytes),
	}), false)
	w.err = fault.New(fault.InvalidConfig, "the key is unknown")
	w.ask(admin, "AlterConfigs", setting("orders", "password", marker), false)
	w.ask(admin, "CreateTopics", one(broker.NewTopic{Name: "new", Configs: map[string]*string{"password": &marker}}), false)
	var got []string
	for _, e := range w.events {
		got = append(got, strings.Join([]string{e.Operation, e.Resource, e.Name, e.Detail, e.Error}, "|"))
	}
	want := []string{
		"alter user|user|bob|set SCRAM-SHA-256, remove SCRAM-SHA-512|",
		"alter configs|member|1|ssl.key.password|",
		"alter configs|topic|orders|retention.ms=5|",
		"purge stream|topic|orders|partition 0, 0 records|",
		"delete topic|topic|orders||",
		`delete rule|rule|User:ann|allow read on topic "orders" (literal) from *|`,
		"alter quota|quota|user=bob default-client-id|producer_byte_rate=1000000 -consumer_byte_rate|",
		"alter configs|topic|orders|password|the key is unknown",
		"create topic|topic|new||the key is unknown",
	}
	if !slices.Equal(got, want) {
		t.Errorf("the audit has\n%s", strings.Join(got, "\n"))
	}
}
