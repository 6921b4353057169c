package browser

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/cluster/client"
)

// join adds a Kafka client to a group. It subscribes to orders and never polls.
func (s *shop) join(options ...kgo.Opt) *kgo.Client {
	c, err := kgo.NewClient(append(options, kgo.SeedBrokers(s.KafkaAddr()), kgo.ConsumeTopics("orders"))...)
	check(s.t, err)
	s.t.Cleanup(c.Close)
	return c
}

// Goal: the console tells the kinds of groups apart, edits their settings, and resets and deletes a share group. Method: a group of
// each kind on 7 records, with members from franz-go; a client id is markup.
func TestKindsOfGroups(t *testing.T) {
	browser, s := startBrowser(t), openMember(t)
	s.topics(2, "orders")
	s.commit("billing", "orders", 2)
	for range 7 {
		s.write("orders", "k", "v")
	}
	check(t, s.Client().AlterGroupConfigs(t.Context(), "packers", client.SettingsChange{
		Set: map[string]string{"share.auto.offset.reset": "earliest", "share.record.lock.duration.ms": "3600000"},
	}))
	s.join(kgo.ConsumerGroup("shipping"), kgo.ClientID("<b>bold</b>"), kgo.ServerSideBalancer())
	worker := s.join(kgo.ShareGroup("packers"))
	b := openTab(browser, t, s.HTTPAddr())
	b.expect("lag-history") // it is not found until the group is first sampled
	b.visit("groups")
	for _, row := range []string{"billingclassicempty", "shippingconsumerstable", "packerssharestable–10/s"} {
		b.sees("tbody tr", row)
	}
	b.press("shipping")
	b.sees("[aria-label=Members]", "<b>bold</b>")
	b.sees("[aria-label=Members]", "ordersorders: 0, 1")
	b.sees("[aria-label=Journal]", "join")
	b.sees("[aria-label=Settings]", "consumer.session.timeout.ms45000")

	b.visit("groups/packers")
	b.sees(".metrics div", "7 offsets")
	b.sees("[aria-label=Offsets]", "In flight")
	b.press("Edit share.delivery.count.limit")
	b.fill("Value", "3")
	b.press("Save")
	b.sees("[aria-label=Settings]", "share.delivery.count.limit3set")
	worker.Close()
	b.sees(".title", "empty")
	b.press("Reset offsets")
	b.choose("To", "The end")
	b.press("Dry run")
	b.sees(".plan tbody", "07")
	b.press("Reset")
	b.sees(".metrics div", "Lag0")
	b.expect("404")
	b.press("Delete")
	b.fill("Type", "packers")
	b.press("Delete group")
	b.sees("h1", "Groups")
	if queues, err := s.Client().Queues(t.Context()); err != nil || len(queues) != 0 {
		t.Errorf("the queues of the deleted group: %v, %v", queues, err)
	}
}
